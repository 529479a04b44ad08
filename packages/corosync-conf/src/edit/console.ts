import type { ConsoleToken } from "@quorate/contracts";
import type { ConfDocument } from "../syntax/document.ts";
import { lastKey, sectionsNamed } from "../syntax/document.ts";
import { tokenSectionName, tokenSections } from "../token-sections.ts";
import { insertSection, sectionRemoval, spliced } from "./edit.ts";

/** Adds a console access token. The rest of the file is unchanged. */
export function addConsoleToken(document: ConfDocument, token: ConsoleToken): ConfDocument {
  const section = sectionsNamed(document.root, "console").at(-1);
  const names = [...(section === undefined ? ["console"] : []), tokenSectionName(token)];
  const keys: [string, string][] = [
    ["name", token.name],
    ["role", token.role],
    ["fingerprint", token.fingerprint],
  ];
  if (token.expires !== undefined) keys.push(["expires", token.expires]);
  return spliced(document, [insertSection(document, section ?? document.root, names, keys)]);
}

/**
 * Removes every token with that name, and its section if nothing else is left in it. Returns null if there is no such
 * token.
 */
export function removeConsoleToken(document: ConfDocument, name: string): ConfDocument | null {
  const removals = sectionsNamed(document.root, "console").flatMap((section) => {
    const tokens = tokenSections(section).filter((each) => lastKey(each, "name")?.value === name);
    const removedLength = tokens.reduce((sum, { start, end }) => sum + end - start, 0);
    const isAll = tokens.length > 0 && section.insideEnd - section.insideStart === removedLength;
    return (isAll ? [section] : tokens).map((each) => sectionRemoval(document, each));
  });
  return removals.length === 0 ? null : spliced(document, removals);
}

/** Replaces all tokens. The rest of the file is unchanged. */
export function setConsoleTokens(document: ConfDocument, tokens: readonly ConsoleToken[]): ConfDocument {
  const cleared = sectionsNamed(document.root, "console")
    .flatMap(tokenSections)
    .reduce((each, token) => removeConsoleToken(each, lastKey(token, "name")?.value ?? "") ?? each, document);
  return tokens.reduce(addConsoleToken, cleared);
}
