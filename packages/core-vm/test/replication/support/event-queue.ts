interface QueuedEvent {
  readonly atUs: number;
  readonly act: () => void;
}

/**
 * Future events, ordered by simulated time. Events that are due at the same time stay in the order in which they were
 * added.
 */
export class EventQueue {
  readonly #events: QueuedEvent[] = [];

  add(atUs: number, act: () => void): void {
    let [low, high] = [0, this.#events.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#events[middle]?.atUs ?? 0) <= atUs) low = middle + 1;
      else high = middle;
    }
    this.#events.splice(low, 0, { atUs, act });
  }

  /** Removes and returns the first event that is due by `endUs`, or null if there is none. */
  takeUntil(endUs: number): QueuedEvent | null {
    const [first] = this.#events;
    if (first === undefined || first.atUs > endUs) return null;
    this.#events.shift();
    return first;
  }
}
