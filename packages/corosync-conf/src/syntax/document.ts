import type { Diagnostic, Position } from "../diagnostic.ts";

/**
 * A parsed file: its text, and an index of the sections and keys in it. The text is authoritative. An edit splices the
 * text and parses it again, so everything else is preserved byte for byte.
 */
export interface ConfDocument {
  readonly fileName: string;
  readonly text: string;
  readonly root: ConfSection;
}

export interface ConfSection extends Position {
  readonly kind: "section";
  /** Empty for the root. */
  readonly name: string;
  /** Keys and sections in file order. Comments and blank lines exist only in the text. */
  readonly entries: readonly ConfEntry[];
  /** Offsets into the text: `start` and `end` enclose the whole section, `insideStart` and `insideEnd` its body. */
  readonly start: number;
  readonly insideStart: number;
  readonly insideEnd: number;
  readonly end: number;
}

export interface ConfKeyValue extends Position {
  readonly kind: "key";
  readonly key: string;
  readonly value: string;
  readonly valueColumn: number;
  /** Offsets into the text: `start` and `end` enclose the whole line, including its line ending. */
  readonly start: number;
  readonly keyEnd: number;
  readonly valueStart: number;
  readonly valueEnd: number;
  readonly end: number;
}

export type ConfEntry = ConfKeyValue | ConfSection;

export type ParseResult =
  | { readonly ok: true; readonly document: ConfDocument; readonly warnings: readonly Diagnostic[] }
  | { readonly ok: false; readonly diagnostics: readonly Diagnostic[] };

/** Returns the direct subsections with that name, in file order. */
export function sectionsNamed(section: ConfSection, name: string): ConfSection[] {
  return section.entries.filter(
    (entry): entry is ConfSection => entry.kind === "section" && entry.name === name,
  );
}

/** Returns the section's own keys, in file order. */
export function keysOf(section: ConfSection): ConfKeyValue[] {
  return section.entries.filter((entry): entry is ConfKeyValue => entry.kind === "key");
}

/** Returns the section's last key with that name, which is the one that corosync uses. */
export function lastKey(section: ConfSection, key: string): ConfKeyValue | undefined {
  return keysOf(section).findLast((entry) => entry.key === key);
}
