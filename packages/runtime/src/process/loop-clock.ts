import { monotonicUs } from "./clock.ts";

/** The real clock and timer of a service's loop. */
export class LoopClock {
  readonly nowUs = monotonicUs;
  readonly #onDue: ((dueUs: number) => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #wake: (() => void) | undefined;
  #dueUs = Number.POSITIVE_INFINITY;
  #stopped = false;

  /** `onDue` receives the timer's due time when it fires, or when it is replaced while overdue. */
  constructor(onDue?: (dueUs: number) => void) {
    this.#onDue = onDue;
  }

  /** Implements `wakeAfter` of the loop's dependencies. The delay is rounded up to whole milliseconds. */
  wakeAfter(delayUs: number, wake: () => void): void {
    if (this.#stopped) return;
    this.#wake = wake;
    const nowUs = monotonicUs();
    // Most steps ask for the same instant as the step before, so the running timer is reused.
    if (nowUs < this.#dueUs && Math.abs(nowUs + delayUs - this.#dueUs) < 1000) return;
    // Otherwise the timer is replaced, which is cheaper than letting it fire for nothing.
    clearTimeout(this.#timer);
    const delayMs = Math.max(1, Math.ceil(delayUs / 1000));
    // After a stall, queued messages may be handled before the overdue timer, which then never fires. So report its
    // lateness here.
    if (nowUs > this.#dueUs) this.#onDue?.(this.#dueUs);
    const dueUs = nowUs + delayMs * 1000;
    this.#dueUs = dueUs;
    this.#timer = setTimeout(() => {
      this.#dueUs = Number.POSITIVE_INFINITY;
      this.#onDue?.(dueUs);
      this.#wake?.();
    }, delayMs);
  }

  /** Cancels the timer and ignores all later calls of `wakeAfter`. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }
}
