const ABBREVIATION_LETTERS = 3;

/**
 * Returns the known word closest to a misspelt one, ignoring case. Words of five or more letters may differ by two
 * edits, and shorter ones by one.
 */
export function nearestWord(word: string, known: readonly string[]): string | undefined {
  if (word.length > 40) return undefined;
  let best: string | undefined;
  let bestDistance = word.length >= 5 ? 3 : 2;
  for (const candidate of known) {
    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase());
    if (distance < bestDistance && distance < Math.min(word.length, candidate.length)) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** Returns the known word that abbreviates `word`, or that `word` abbreviates, such as `prio` for `priority`. */
export function abbreviatedWord(word: string, known: readonly string[]): string | undefined {
  const typed = word.toLowerCase();
  return known.find((candidate) => {
    const meant = candidate.toLowerCase();
    const isLong = Math.min(typed.length, meant.length) >= ABBREVIATION_LETTERS;
    return isLong && (typed.startsWith(meant) || meant.startsWith(typed));
  });
}

/** Returns the Levenshtein distance: the number of letters that must be inserted, deleted or changed. */
export function editDistance(a: string, b: string): number {
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let row = 1; row <= a.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= b.length; column += 1) {
      const replaced = (previous[column - 1] ?? 0) + (a[row - 1] === b[column - 1] ? 0 : 1);
      current.push(Math.min(replaced, (previous[column] ?? 0) + 1, (current[column - 1] ?? 0) + 1));
    }
    previous = current;
  }
  return previous[b.length] ?? 0;
}
