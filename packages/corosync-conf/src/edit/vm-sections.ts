/** Helpers that the edits of VM rules and of groups share. */
import { isDeepStrictEqual } from "node:util";
import { referenceFor } from "../reference/reference.ts";
import { type ConfDocument, type ConfSection, keysOf, sectionsNamed } from "../syntax/document.ts";
import { checkValue } from "../values/value-types.ts";
import { insertSection, newKey, replacement, type Splice } from "./edit.ts";

/** The new value of each key as it is written in the file. Null removes the key. */
export type KeyChanges = Readonly<Record<string, string | null>>;

export function inMachines({ root }: ConfDocument, name: string): ConfSection[] {
  return sectionsNamed(root, "machines").flatMap((machines) => sectionsNamed(machines, name));
}

/** Appends a section to `machines`, which is added too if the file lacks it. */
export function newInMachines(
  document: ConfDocument,
  name: string,
  keys: readonly (readonly [string, string])[],
): Splice {
  const machines = sectionsNamed(document.root, "machines").at(-1);
  const names = machines === undefined ? ["machines", name] : [name];
  return insertSection(document, machines ?? document.root, names, keys);
}

/**
 * Changes the keys of sections that count as one. A line that already means the new value stays as it is, so that a
 * repeated command changes nothing.
 */
export function keySplices(
  document: ConfDocument,
  { path, sections }: { readonly path: string; readonly sections: readonly ConfSection[] },
  changes: KeyChanges,
): Splice[] {
  const splices: Splice[] = [];
  const added: Splice[] = [];
  const last = sections.at(-1);
  for (const [key, value] of Object.entries(changes)) {
    const entries = sections.flatMap(keysOf).filter((entry) => entry.key === key);
    if (value === null) splices.push(...entries.map(({ start, end }) => ({ start, end, text: "" })));
    else if (entries.length === 0 && last !== undefined) added.push(newKey(document, last, key, value));
    else if (entries.some((entry) => !meansSame(path, key, entry.value, value)))
      splices.push(...entries.map((entry) => replacement(entry, value)));
  }
  return [...splices, ...joined(added)];
}

/** Makes one splice of insertions at the same place, which keeps their order. */
export function joined(insertions: readonly Splice[]): Splice[] {
  const [first] = insertions;
  return first === undefined ? [] : [{ ...first, text: insertions.map(({ text }) => text).join("") }];
}

function meansSame(path: string, key: string, one: string, other: string): boolean {
  const type = referenceFor(path, key)?.type;
  return type !== undefined && isDeepStrictEqual(checkValue(type, key, one), checkValue(type, key, other));
}
