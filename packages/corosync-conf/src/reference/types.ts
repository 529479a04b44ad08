import type { ValueType } from "../values/value-types.ts";

/**
 * - `honoured`: Quorate does what the key says.
 * - `ignored`: the key stays in the file without effect, and a note says why.
 * - `notHonoured`: the key asks for a feature that Quorate lacks. `check` and `status` report it, and the node refuses
 * to start if ignoring it would be dangerous.
 */
export type KeyUse = "honoured" | "ignored" | "notHonoured";

/** One row of the reference table, which drives validation, `config show` and the manual. */
export interface ReferenceKey {
  readonly section: string;
  /**
   * The key as written in the file. For a family of keys, this is the label in the manual and `family` matches the
   * keys.
   */
  readonly key: string;
  /** Other spellings of the same key. */
  readonly also?: readonly string[];
  readonly family?: RegExp;
  /** The common keys of a family, used to suggest a correction for a misspelt one. */
  readonly numbered?: readonly string[];
  readonly type: ValueType;
  readonly use: KeyUse;
  /** An empty value counts as an absent key, as it does in corosync. */
  readonly mayBeEmpty?: true;
  /** The default as it would be written in a file. */
  readonly default?: string;
  /** Set if the default has less effect than the same value in a file. */
  readonly defaultNote?: string;
  /** The manual's text for a default that is computed or does not exist. */
  readonly defaultDescription?: string;
  readonly description: string;
  /** The cost of a higher value, a lower value or the other choice. The manual prints it after the description. */
  readonly tradeOff?: string;
}

export interface ReferenceSection {
  /** Dotted path; empty for the top level. */
  readonly section: string;
  readonly use: KeyUse;
  /** Whether each occurrence is a separate item. Otherwise repeated sections are merged, as corosync does. */
  readonly repeatable: boolean;
  readonly description: string;
  /** For a section that is not honoured, the consequence of ignoring it. */
  readonly ignoring?: string;
}

export const PORT: ValueType = { kind: "integer", minimum: 1, maximum: 65_535 };
export const BOOLEAN: ValueType = { kind: "boolean" };
export const TEXT: ValueType = { kind: "text" };

/** Expands a pattern such as `ring#_addr` into `ring0_addr`, `ring1_addr` and so on. */
export function numbered(pattern: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => pattern.replace("#", String(index)));
}
