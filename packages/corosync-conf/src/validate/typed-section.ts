import { invariant } from "@quorate/contracts";
import type { Position } from "../diagnostic.ts";
import type { ConfKeyValue, ConfSection } from "../syntax/document.ts";
import { keysOf } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import type { TypedValue } from "../values/checked-value.ts";
import { canonicalKey, referenceFor } from "../reference/reference.ts";
import { checkValue } from "../values/value-types.ts";

/** A value from the file that passed validation, with the entry that it came from. */
export interface TypedKey {
  readonly entry: ConfKeyValue;
  readonly value: TypedValue;
}

/** A value from the file, or the default from the reference table. */
export interface Setting<T> {
  readonly value: T;
  /** The value's position, or undefined for a default. */
  readonly position: Position | undefined;
}

/**
 * The keys of one section, or of several merged sections with the same name, validated against the reference table. An
 * invalid value is reported and then treated as absent.
 */
export class TypedSection {
  readonly path: string;
  /** The position of the first section's opening line, or the fallback position if there is no such section. */
  readonly position: Position;
  readonly #keys: ReadonlyMap<string, TypedKey>;
  /** The keys that appear in the file, whether or not their value is valid. */
  readonly #written: ReadonlySet<string>;

  constructor(path: string, sections: readonly ConfSection[], findings: Findings, fallback: Position) {
    this.path = path;
    this.position = sections[0] ?? fallback;
    const keys = new Map<string, TypedKey>();
    const written = new Map<string, ConfKeyValue>();
    for (const entry of sections.flatMap(keysOf)) {
      const row = referenceFor(path, entry.key);
      if (row === undefined) continue;
      const key = canonicalKey(row, entry.key);
      const earlier = written.get(key);
      if (earlier !== undefined && row.use !== "ignored") reportRepeated(earlier, entry, findings);
      written.set(key, entry);
      // An ignored value cannot be wrong, and corosync itself treats an empty value as absent.
      const mayBeEmpty = row.use === "notHonoured" || row.mayBeEmpty === true;
      if (row.use === "ignored" || (mayBeEmpty && entry.value === "")) continue;
      const checked = checkValue(row.type, entry.key, entry.value);
      if (!checked.ok) {
        findings.error(valuePosition(entry), checked.what, checked.remedy);
        continue;
      }
      keys.set(key, { entry, value: checked.value });
      if (checked.warning !== undefined)
        findings.warning(valuePosition(entry), checked.warning.what, checked.warning.remedy);
    }
    this.#keys = keys;
    this.#written = new Set(written.keys());
  }

  /** Returns the key's value from the file, if it is valid. */
  get(key: string): TypedKey | undefined {
    invariant(referenceFor(this.path, key) !== undefined, `${this.path}.${key} is not in the reference`);
    return this.#keys.get(key);
  }

  /** Returns whether the key appears in the file, even with an invalid value. */
  isWritten(key: string): boolean {
    return this.#written.has(key);
  }

  /** Reports each of these keys that the section lacks. */
  require(keys: readonly string[], findings: Findings): void {
    for (const key of keys) {
      if (!this.isWritten(key))
        findings.error(this.position, `the section ${this.path} has no ${key}`, `add ${key}:`);
    }
  }

  /** Returns the keys with valid values, in file order. */
  keys(): string[] {
    return [...this.#keys.keys()];
  }

  /** Returns the position of the key's value, or of the section if the key is absent. */
  positionOf(key: string): Position {
    const found = this.get(key);
    return found === undefined ? this.position : valuePosition(found.entry);
  }

  integer(key: string): Setting<number> | undefined {
    const given = this.#given(key);
    return typeof given?.value === "number" ? { value: given.value, position: given.position } : undefined;
  }

  boolean(key: string): Setting<boolean> | undefined {
    const given = this.#given(key);
    return typeof given?.value === "boolean" ? { value: given.value, position: given.position } : undefined;
  }

  string(key: string): Setting<string> | undefined {
    const given = this.#given(key);
    return typeof given?.value === "string" ? { value: given.value, position: given.position } : undefined;
  }

  /** Reads a key that has a default in the reference table, so the result is never undefined. */
  integerOrDefault(key: string): Setting<number> {
    const given = this.integer(key);
    invariant(given !== undefined, `${this.path}.${key} has no default of that type`);
    return given;
  }

  booleanOrDefault(key: string): Setting<boolean> {
    const given = this.boolean(key);
    invariant(given !== undefined, `${this.path}.${key} has no default of that type`);
    return given;
  }

  stringOrDefault(key: string): Setting<string> {
    const given = this.string(key);
    invariant(given !== undefined, `${this.path}.${key} has no default of that type`);
    return given;
  }

  #given(key: string): Setting<TypedValue> | undefined {
    const found = this.get(key);
    if (found !== undefined) return { value: found.value, position: valuePosition(found.entry) };
    const row = referenceFor(this.path, key);
    if (row?.default === undefined) return undefined;
    const checked = checkValue(row.type, key, row.default);
    invariant(checked.ok, `the default of ${this.path}.${key} does not pass its own type`);
    return { value: checked.value, position: undefined };
  }
}

export function valuePosition(entry: ConfKeyValue): Position {
  return { line: entry.line, column: entry.valueColumn };
}

function reportRepeated(earlier: ConfKeyValue, later: ConfKeyValue, findings: Findings): void {
  const first =
    earlier.key === later.key ? `line ${earlier.line}` : `line ${earlier.line}, as "${earlier.key}"`;
  if (earlier.value === later.value) {
    findings.warning(later, `"${later.key}" is there twice (first in ${first})`, "delete one of them");
    return;
  }
  const what = `"${later.key}" says "${later.value}", but ${first} says "${earlier.value}"`;
  findings.error(later, what, "delete the wrong one");
}
