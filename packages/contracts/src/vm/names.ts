/** Lists of VM names as text, in which a name with blanks is quoted. */

export function hasBlanks(name: string): boolean {
  return name.includes(" ");
}

export function joinVmNames(names: readonly string[]): string {
  return names.map((name) => (hasBlanks(name) ? `"${name}"` : name)).join(" ");
}

/** Blanks, commas and semicolons separate names, except between a pair of quotes. A quote without a partner is ignored. */
export function splitVmNames(text: string): string[] {
  return [...text.matchAll(/"([^"]*)"|'([^']*)'|[^\s,;"']+/g)]
    .flatMap(([bare, double, single]) => (double ?? single ?? bare).split(/[,;]/))
    .map((name) => name.trim())
    .filter((name) => name !== "");
}

/** 1.1.0 rejects a whole report or file that has any other name. */
export function isAsciiName(name: string): boolean {
  return /^\p{ASCII}*$/u.test(name);
}
