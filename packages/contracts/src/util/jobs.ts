/**
 * Polling, and running one job at a time. It is here because the drivers, the services and the CLI all need it, and
 * share no other package. It has an entry point of its own, which the linter forbids the cores to import.
 */

export interface PollOptions {
  /** The pause between the end of one check and the next. */
  readonly everyMs: number;
  /** Polling stops after this long. A check that has begun by then is still completed. */
  readonly limitMs: number;
}

/**
 * Calls `check` at once, and then until it returns something other than null or false, and returns that. Returns null
 * if the time runs out. An error of `check` ends the polling.
 */
export async function poll<Found>(
  check: () => Found | null | false | Promise<Found | null | false>,
  { everyMs, limitMs }: PollOptions,
): Promise<Found | null> {
  const endMs = performance.now() + limitMs;
  for (;;) {
    const found = await check();
    if (found !== null && found !== false) return found;
    if (performance.now() >= endMs) return null;
    await new Promise((resolve) => setTimeout(resolve, everyMs));
  }
}

export type SerialQueue = <Result>(job: () => Result | Promise<Result>) => Promise<Result>;

/** Returns a function that runs jobs one at a time, in order. A job's error goes only to its own caller. */
export function serialQueue(): SerialQueue {
  let last: Promise<unknown> = Promise.resolve();
  return (job) => {
    const result = last.then(job);
    last = result.catch(() => undefined);
    return result;
  };
}

/**
 * Coalesces calls: all calls made while a request is running share the next request, so no caller gets a stale result.
 */
export function coalesced<Answer>(ask: () => Promise<Answer>): () => Promise<Answer> {
  const enqueue = serialQueue();
  let next: Promise<Answer> | null = null;
  return () => {
    next ??= enqueue(() => {
      next = null;
      return ask();
    });
    return next;
  };
}

export interface BackgroundJobOptions {
  /** The job runs again this long after its last pass ended. Without it, the job runs only on request. */
  readonly everyMs?: number;
  /** The same after a pass that returned false, which means that it left work undone. */
  readonly retryMs?: number;
}

/**
 * A job that nobody waits for, and whose passes never overlap. A pass handles the errors that it expects: any other is
 * an unhandled rejection.
 */
export class BackgroundJob {
  readonly #pass: () => Promise<boolean | void>;
  readonly #options: BackgroundJobOptions;
  #passes: Promise<void> | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isRunning = false;
  #isDue = false;
  #isClosed = false;

  constructor(pass: () => Promise<boolean | void>, options: BackgroundJobOptions = {}) {
    this.#pass = pass;
    this.#options = options;
  }

  /** Begins a pass before it returns. All calls during a pass cause one more pass after it. */
  run(): void {
    this.#isDue = true;
    if (!this.#isRunning && !this.#isClosed) this.#passes = this.#runWhileDue();
  }

  /** Starts a periodic job whose first pass is to wait for `everyMs` too. */
  runLater(): void {
    if (!this.#isRunning) this.#schedule(this.#options.everyMs);
  }

  /** No pass begins after this call. Resolves when the current one has ended. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#passes;
  }

  async #runWhileDue(): Promise<void> {
    const { everyMs, retryMs = everyMs } = this.#options;
    this.#isRunning = true;
    clearTimeout(this.#timer);
    let isDone = false;
    try {
      while (this.#isDue && !this.#isClosed) {
        this.#isDue = false;
        isDone = (await this.#pass()) !== false;
      }
    } finally {
      this.#isRunning = false;
      this.#schedule(isDone ? everyMs : retryMs);
    }
  }

  #schedule(delayMs: number | undefined): void {
    clearTimeout(this.#timer);
    if (delayMs !== undefined && !this.#isClosed) this.#timer = setTimeout(() => this.run(), delayMs);
  }
}
