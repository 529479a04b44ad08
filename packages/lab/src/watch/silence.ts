/** Measures the periods without an answer in one window of time. */

export type Silence = {
  longestMs: number;
  /** The start and end of the longest silence, in wall-clock ms. */
  fromMs: number;
  toMs: number;
  /** The sum of all silences of 100 ms or more, which ignores single lost probes. */
  totalMs: number;
  /** True if the longest silence had not ended when the window closed. */
  open: boolean;
  answers: number;
};

/** Twenty probe intervals. A shorter silence is attributed to lost or late probes. */
const OUTAGE_MS = 100;

function outageMs(durationMs: number): number {
  return durationMs >= OUTAGE_MS ? durationMs : 0;
}

export class SilenceMeter {
  #lastMs: number;
  #totalMs = 0;
  #answers = 0;
  #longest = { longestMs: 0, fromMs: 0, toMs: 0 };

  constructor(fromMs: number) {
    this.#lastMs = fromMs;
    this.#longest = { longestMs: 0, fromMs, toMs: fromMs };
  }

  mark(atMs: number): void {
    // Frames from two ports may arrive slightly out of order.
    if (atMs < this.#lastMs) return;
    this.#answers += 1;
    const longestMs = atMs - this.#lastMs;
    this.#totalMs += outageMs(longestMs);
    if (longestMs > this.#longest.longestMs) this.#longest = { longestMs, fromMs: this.#lastMs, toMs: atMs };
    this.#lastMs = atMs;
  }

  report(toMs: number): Silence {
    const tailMs = toMs - this.#lastMs;
    const all = { totalMs: this.#totalMs + outageMs(tailMs), answers: this.#answers };
    return tailMs > this.#longest.longestMs
      ? { longestMs: tailMs, fromMs: this.#lastMs, toMs, open: true, ...all }
      : { ...this.#longest, open: false, ...all };
  }
}
