class Mention extends RegExp {
  /** With this method, vitest also accepts the pattern inside the argument of toEqual and toMatchObject. */
  asymmetricMatch(actual: unknown): boolean {
    return typeof actual === "string" && this.test(actual);
  }
}

/**
 * Matches a text that contains each of these names, numbers or commands, in any order and letter case, so that a test
 * survives a rewording. Only whole words count: "node 2" is not found in "node 20", nor 5 in "2.5".
 */
export function mentioning(...parts: readonly (string | number)[]): RegExp {
  return new Mention(`^${parts.map((part) => `(?=.*${wholeWords(String(part))})`).join("")}`, "is");
}

function wholeWords(part: string): string {
  const before = /^\w/.test(part) ? String.raw`(?<!\w|\d\.)` : "";
  const after = /\w$/.test(part) ? String.raw`(?!\w|\.\d)` : "";
  return before + part.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`) + after;
}
