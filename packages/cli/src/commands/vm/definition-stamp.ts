/** `vm dumpxml` ends its output with a comment that names the stored definition, so `vm define` can tell its age. */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import type { DefinitionCopy, Issuer } from "@quorate/contracts";
import { STANDARD_INPUT } from "./definition-file.ts";

const STAMP = /<!--\s*quorate: copy of definition ([0-9a-f]{16,32})\s*-->\r?\n?/g;

/** A host with 1.1.0 may have stored a stamp with the definition. */
export function withStamp(xml: string, id: string): string {
  return `${xml.replaceAll(STAMP, "").trimEnd()}\n<!-- quorate: copy of definition ${id} -->\n`;
}

/** Returns the XML to send, and what it is a copy of if it says so. */
export function readStamp(
  text: string,
  file: string,
  { user, host, via }: Issuer,
  force = false,
): { xml: string; copy?: DefinitionCopy } {
  const [[, of] = []] = text.matchAll(STAMP);
  if (of === undefined) return { xml: text };
  // What is piped in or pasted into the console has no lasting path.
  const place = file === STANDARD_INPUT.file || via !== undefined ? [user] : [host, resolve(file)];
  const source = createHash("sha256")
    .update(JSON.stringify([of, ...place]))
    .digest("hex")
    .slice(0, 16);
  return { xml: text.replaceAll(STAMP, ""), copy: { of, source, force } };
}
