/** Control characters, of formatting and direction too, and halves of characters: what a terminal would act on. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;

/** Text that is not ours, as it can be shown: lines stay lines, and nothing in it moves a cursor. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (character) =>
    character === "\n" || character === "\t" ? character : escaped(character),
  );
}

/** A name or value that is not ours, within a sentence: quoted, on one line, and not for ever. */
export function quotedShort(text: string, limit = 80): string {
  const cut = text.length > limit ? `${text.slice(0, limit)}…` : text;
  return printable(JSON.stringify(cut));
}

/** One argument of a command that somebody will type; quoted only if a shell needs that. */
export function quotedForShell(text: string): string {
  return /^[\w:.@%+,/=-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

function escaped(character: string): string {
  const units = Array.from({ length: character.length }, (_, index) => character.charCodeAt(index));
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, "0")}`).join("");
}
