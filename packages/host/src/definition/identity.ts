/** Reads a domain's name and UUID from XML that may be incomplete, or no XML at all. */
import { parseDomain } from "./parse-domain.ts";
import { readXml, textAt } from "./xml-elements.ts";

const UUID = /^([0-9a-f]{8})-?([0-9a-f]{4})-?([0-9a-f]{4})-?([0-9a-f]{4})-?([0-9a-f]{12})$/i;

/** Returns a UUID as libvirt prints it, or null if the text is none. A file may have capitals, or no hyphens. */
export function canonicalUuid(text: string): string | null {
  return UUID.exec(text)?.slice(1).join("-").toLowerCase() ?? null;
}

export function uuidOf(xml: string): string | null {
  return canonicalUuid(textAt(readXml(xml), "uuid"));
}

/** Takes a user's file, and so keeps to the limits of `parseDomain`. Returns an empty string for a broken one. */
export function nameOf(xml: string): string {
  try {
    return textAt(parseDomain(xml, "the definition"), "name");
  } catch {
    return "";
  }
}
