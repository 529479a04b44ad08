import { monotonicUs } from "../process/clock.ts";

const QUIET_MS = 40;
const MAX_DELAY_MS = 200;

/** An instant on both clocks of this host. */
export interface Instant {
  /** The wall clock, in milliseconds since 1970. */
  readonly wallMs: number;
  /** CLOCK_MONOTONIC. */
  readonly monoUs: number;
}

let queuedAt: Instant | null = null;

/**
 * Returns the time to put on a log line, event or decision. That is the current time, except while a `ReportQueue` runs
 * deferred work: then it is the time at which that work was queued.
 */
export function reportTime(): Instant {
  return queuedAt ?? { wallMs: Date.now(), monoUs: monotonicUs() };
}

/**
 * Defers reporting: log lines, events and journal entries. Reporting a decision costs this process and the receivers
 * more CPU than carrying it out, and decisions come in bursts. A handover is a dozen on three hosts within 100 ms,
 * during which the cluster address is down. So the queue waits until nothing has been added for 40 ms, but at most 200
 * ms. It then runs the work in order, with the original timestamps.
 */
export class ReportQueue {
  static readonly #all = new Set<ReportQueue>();
  readonly #queue: Array<{ work: () => void; at: Instant }> = [];
  #timer: NodeJS.Timeout | undefined;

  constructor() {
    ReportQueue.#all.add(this);
  }

  /** Flushes every queue of this process, so that its last decisions are reported before it exits. */
  static flushAll(): void {
    for (const queue of ReportQueue.#all) queue.flush();
  }

  add(work: () => void): void {
    const at = { wallMs: Date.now(), monoUs: monotonicUs() };
    this.#queue.push({ work, at });
    const waitedMs = (at.monoUs - (this.#queue[0]?.at.monoUs ?? at.monoUs)) / 1000;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.flush(), Math.min(QUIET_MS, Math.max(0, MAX_DELAY_MS - waitedMs)));
  }

  /**
   * Queues work that probably reports nothing, and so is not worth a timer. It runs at the end of this event loop
   * iteration, unless other work is queued.
   */
  addQuiet(work: () => void): void {
    if (this.#queue.length > 0) return this.add(work);
    this.#queue.push({ work, at: { wallMs: Date.now(), monoUs: monotonicUs() } });
    setImmediate(() => {
      if (this.#queue.length === 1 && this.#queue[0]?.work === work) this.flush();
    });
  }

  /** Runs all queued work now. If an item throws, it is not retried, and the remaining items stay queued. */
  flush(): void {
    clearTimeout(this.#timer);
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
        queuedAt = next.at;
        next.work();
      }
    } finally {
      queuedAt = null;
    }
  }
}
