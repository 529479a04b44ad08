export type TypedValue = number | boolean | string;

/** What is wrong, and what to do about it. */
export interface ValueProblem {
  readonly what: string;
  readonly remedy: string;
}

export type CheckedValue =
  /** `warning` is set when the value is valid but probably not what the author meant. */
  | { readonly ok: true; readonly value: TypedValue; readonly warning?: ValueProblem }
  | ({ readonly ok: false } & ValueProblem);

const INVISIBLE = /(?! )[\p{Zs}\p{Cf}]/gu;

export function refused(what: string, remedy: string): CheckedValue {
  return { ok: false, what, remedy };
}

/** Like `clipped`, but adds quotes unless the text already has them. */
export function quoted(text: string): string {
  return /^["“„]/.test(text) ? clipped(text) : `"${clipped(text)}"`;
}

/** Shortens text for a message, and shows invisible characters and unusual spaces as code points. */
export function clipped(text: string): string {
  const visible = text.replace(INVISIBLE, (character) => {
    const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
    return `<U+${code}>`;
  });
  return visible.length > 60 ? `${visible.slice(0, 59)}…` : visible;
}
