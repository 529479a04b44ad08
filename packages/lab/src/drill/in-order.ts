/** Longer than the nodes' delay in publishing an event plus its delivery time. */
const LATEST_MS = 400;

interface Line {
  readonly atMs: number;
  readonly text: string;
}

/**
 * Merges lines from several sources in timestamp order. Each line is held until 0.4 s after its timestamp, so that late
 * lines can be sorted in.
 */
export class InOrder {
  readonly #show: (line: Line) => void;
  #waiting: Line[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(show: (line: Line) => void) {
    this.#show = show;
  }

  add(line: Line): void {
    this.#waiting.push(line);
    this.#waiting.sort((one, other) => one.atMs - other.atMs);
    this.#showUntil(Date.now() - LATEST_MS);
  }

  /** Prints all buffered lines now. */
  flush(): void {
    this.#showUntil(Number.POSITIVE_INFINITY);
  }

  #showUntil(untilMs: number): void {
    clearTimeout(this.#timer);
    const due = this.#waiting.filter(({ atMs }) => atMs <= untilMs);
    this.#waiting = this.#waiting.slice(due.length);
    for (const line of due) this.#show(line);
    const [next] = this.#waiting;
    if (next === undefined) return;
    const inMs = next.atMs + LATEST_MS - Date.now();
    this.#timer = setTimeout(() => this.#showUntil(Date.now() - LATEST_MS), Math.max(1, inMs));
  }
}
