/** The times at which a probed address or service responded. */
export class ResponseLog {
  readonly #answersMs: number[] = [];

  answered(atMs: number): void {
    this.#answersMs.push(atMs);
  }

  hasAnsweredSince(atMs: number): boolean {
    return (this.#answersMs.at(-1) ?? Number.NEGATIVE_INFINITY) > atMs;
  }

  /**
   * Returns the longest gap between responses that ends after `fromMs`, including the gap from the last response to
   * `toMs`. Returns null if there never was a response, because then nothing was measured.
   */
  longestMs(fromMs: number, toMs: number): number | null {
    const [first] = this.#answersMs;
    if (first === undefined) return null;
    let longest = 0;
    let before = first;
    for (const now of [...this.#answersMs, toMs]) {
      if (now > fromMs) longest = Math.max(longest, now - before);
      before = now;
    }
    return Math.round(longest);
  }
}
