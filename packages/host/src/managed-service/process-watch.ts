import type { ChildProcess } from "node:child_process";
import { isRunning, type ProcessIdentity } from "./process-table.ts";

/** Processes that are not our children send no signal when they end; looking costs some 50 us. */
const LOOK_EVERY_MS = 200;

/** Tells that a process has ended: our child at once, any other within 200 ms. */
export class ProcessWatch {
  readonly #ended: () => void;
  #timer: NodeJS.Timeout | undefined;
  #process: ProcessIdentity | undefined;

  constructor(ended: () => void) {
    this.#ended = ended;
  }

  /** From now on watches this one alone; none: nothing. `child`: what we started for it, which may be that process. */
  watch(process: ProcessIdentity | undefined, child?: ChildProcess): void {
    if (process?.pid === this.#process?.pid && process?.startTicks === this.#process?.startTicks) return;
    this.#process = process;
    clearTimeout(this.#timer);
    if (process === undefined) return;
    if (child?.pid !== process.pid || !isRunning(process)) return this.#lookLater(process);
    child.once("exit", () => {
      if (this.#process === process) this.#look(process);
    });
  }

  #lookLater(process: ProcessIdentity): void {
    this.#timer = setTimeout(() => this.#look(process), LOOK_EVERY_MS);
    // Watching alone is no reason to stay alive.
    this.#timer.unref();
  }

  #look(process: ProcessIdentity): void {
    if (isRunning(process)) {
      this.#lookLater(process);
      return;
    }
    this.#process = undefined;
    this.#ended();
  }
}
