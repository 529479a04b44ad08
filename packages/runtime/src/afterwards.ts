import { monotonicUs } from "./clock.ts";

const QUIET_MS = 40;
const LONGEST_MS = 200;

/** An instant by both clocks of this host. */
export interface Instant {
  /** Since 1970. */
  readonly wallMs: number;
  /** CLOCK_MONOTONIC. */
  readonly monoUs: number;
}

let told: Instant | null = null;

/** Now; while `Afterwards` does what was put off, when that was put off: what is told then carries this date. */
export function dateOfWhatIsTold(): Instant {
  return told ?? { wallMs: Date.now(), monoUs: monotonicUs() };
}

/**
 * Telling people what was done: log lines, events, the journal. It costs this process, and those that are told, more
 * than doing it, and decisions come in flocks: a hand-over is a dozen on three hosts within a tenth of a second, while
 * an address answers nobody. So it waits until nothing has been added for 40 ms, at most for 200 ms, and is done in
 * order, with the dates of the decisions.
 */
export class Afterwards {
  static readonly #all = new Set<Afterwards>();
  readonly #waiting: Array<{ work: () => void; at: Instant }> = [];
  #timer: NodeJS.Timeout | undefined;

  constructor() {
    Afterwards.#all.add(this);
  }

  /** Of everybody in this process, before it ends by an error: what was done is told. */
  static flushAll(): void {
    for (const afterwards of Afterwards.#all) afterwards.flush();
  }

  add(work: () => void): void {
    const at = { wallMs: Date.now(), monoUs: monotonicUs() };
    this.#waiting.push({ work, at });
    const waitedMs = (at.monoUs - (this.#waiting[0]?.at.monoUs ?? at.monoUs)) / 1000;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.flush(), Math.min(QUIET_MS, Math.max(0, LONGEST_MS - waitedMs)));
  }

  /** For what most likely tells nothing, and is not worth a wake of its own: at the end of this turn, unless others wait. */
  addQuiet(work: () => void): void {
    if (this.#waiting.length > 0) return this.add(work);
    this.#waiting.push({ work, at: { wallMs: Date.now(), monoUs: monotonicUs() } });
    setImmediate(() => {
      if (this.#waiting.length === 1 && this.#waiting[0]?.work === work) this.flush();
    });
  }

  /** Does at once what still waits; what throws is not done again, and the rest waits on. */
  flush(): void {
    clearTimeout(this.#timer);
    try {
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
        told = next.at;
        next.work();
      }
    } finally {
      told = null;
    }
  }
}
