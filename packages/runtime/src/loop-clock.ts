import { monotonicUs } from "./clock.ts";

/** The clock and the timer that a service's loop lives by. */
export class LoopClock {
  readonly nowUs = monotonicUs;
  readonly #woke: ((dueUs: number) => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #wake: (() => void) | undefined;
  #dueUs = Number.POSITIVE_INFINITY;
  #stopped = false;

  /** `woke`: the timer fired that was due then, or would have by now. */
  constructor(woke?: (dueUs: number) => void) {
    this.#woke = woke;
  }

  /** As LoopWorld has it; in whole milliseconds, as timers are. */
  wakeAfter(delayUs: number, wake: () => void): void {
    if (this.#stopped) return;
    this.#wake = wake;
    const nowUs = monotonicUs();
    // Most steps ask for the instant that the one before them asked for.
    if (nowUs < this.#dueUs && Math.abs(nowUs + delayUs - this.#dueUs) < 1000) return;
    // Otherwise it is set anew: a timer that is left to fire for nothing costs more.
    clearTimeout(this.#timer);
    const delayMs = Math.max(1, Math.ceil(delayUs / 1000));
    // After a stall the messages that came meanwhile may be read first, and the timer that would have shown it never fires.
    if (nowUs > this.#dueUs) this.#woke?.(this.#dueUs);
    const dueUs = nowUs + delayMs * 1000;
    this.#dueUs = dueUs;
    this.#timer = setTimeout(() => {
      this.#dueUs = Number.POSITIVE_INFINITY;
      this.#woke?.(dueUs);
      this.#wake?.();
    }, delayMs);
  }

  /** Nobody is woken any more. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }
}
