import { type ConsoleToken, isLimitedToken } from "@quorate/contracts";
import { type ConfSection, lastKey, sectionsNamed } from "./syntax/document.ts";
import { parseDocument } from "./syntax/parser.ts";

/**
 * In a section `token`, an earlier version would ignore an expiry, and refuse the whole file for an unknown role. It
 * skips an unknown section with a warning.
 */
export function tokenSectionName(token: ConsoleToken): string {
  return isLimitedToken(token) ? "limited_token" : "token";
}

/** The tokens in a section `console`, in the order of the file. */
export function tokenSections({ entries }: ConfSection): ConfSection[] {
  return entries
    .filter((entry) => entry.kind === "section")
    .filter(({ name }) => name === "token" || name === "limited_token");
}

/** This needs no valid configuration, so it also works on a computer that cannot resolve the hosts' names. */
export function limitedTokenNames(text: string): string[] {
  const parsed = parseDocument(text, "running.conf");
  return (parsed.ok ? sectionsNamed(parsed.document.root, "console") : [])
    .flatMap((section) => sectionsNamed(section, "limited_token"))
    .map((token) => lastKey(token, "name")?.value ?? "");
}
