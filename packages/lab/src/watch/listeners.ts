/** A minimal typed event emitter. */
export class Listeners<Item> {
  readonly #listeners = new Set<(item: Item) => void>();

  /** Calls `listener` for every later event. Returns a function that unsubscribes it. */
  listen(listener: (item: Item) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Resolves with the next event that `matches` accepts, or with null after `timeoutMs`. */
  waitFor(matches: (item: Item) => boolean, timeoutMs: number): Promise<Item | null> {
    return new Promise((resolve) => {
      const end = (item: Item | null) => {
        clearTimeout(timer);
        stop();
        resolve(item);
      };
      const timer = setTimeout(() => end(null), timeoutMs);
      const stop = this.listen((item) => {
        if (matches(item)) end(item);
      });
    });
  }

  protected emit(item: Item): void {
    for (const listener of [...this.#listeners]) listener(item);
  }
}
