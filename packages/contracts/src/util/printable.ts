/**
 * Characters that a terminal might act on: control, formatting and bidi characters, lone surrogates and line
 * separators.
 */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;

/** Escapes untrusted text for a terminal. Newlines and tabs are preserved. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (character) =>
    character === "\n" || character === "\t" ? character : escaped(character),
  );
}

/**
 * Quotes an untrusted name or value for use in a sentence. The result is one line, truncated after `limit` characters.
 */
export function quotedShort(text: string, limit = 80): string {
  const cut = text.length > limit ? `${text.slice(0, limit)}…` : text;
  return printable(JSON.stringify(cut));
}

/** Formats one argument of a command that a user will type. It adds quotes only if a shell needs them. */
export function quotedForShell(text: string): string {
  return /^[\w:.@%+,/=-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

function escaped(character: string): string {
  const units = Array.from({ length: character.length }, (_, index) => character.charCodeAt(index));
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, "0")}`).join("");
}
