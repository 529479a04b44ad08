import type { ChildProcess } from "node:child_process";
import { isRunning, type ProcessIdentity } from "./process-table.ts";

/** A process that is not our child sends no signal when it exits, so it is polled. One poll costs about 50 us. */
const POLL_INTERVAL_MS = 200;

/** Reports a process's exit: at once for our own child, and within 200 ms for any other process. */
export class ProcessWatch {
  readonly #ended: () => void;
  #timer: NodeJS.Timeout | undefined;
  #process: ProcessIdentity | undefined;

  constructor(ended: () => void) {
    this.#ended = ended;
  }

  /**
   * Watches only this process from now on, or none if it is undefined. `child` is the process that was spawned for it,
   * which may be the same.
   */
  watch(process: ProcessIdentity | undefined, child?: ChildProcess): void {
    if (process?.pid === this.#process?.pid && process?.startTicks === this.#process?.startTicks) return;
    this.#process = process;
    clearTimeout(this.#timer);
    if (process === undefined) return;
    if (child?.pid !== process.pid || !isRunning(process)) return this.#schedulePoll(process);
    child.once("exit", () => {
      if (this.#process === process) this.#poll(process);
    });
  }

  #schedulePoll(process: ProcessIdentity): void {
    this.#timer = setTimeout(() => this.#poll(process), POLL_INTERVAL_MS);
    // Polling alone must not keep Node running.
    this.#timer.unref();
  }

  #poll(process: ProcessIdentity): void {
    if (isRunning(process)) {
      this.#schedulePoll(process);
      return;
    }
    this.#process = undefined;
    this.#ended();
  }
}
