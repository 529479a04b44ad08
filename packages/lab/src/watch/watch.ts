import type { LabProcess } from "./lab-process.ts";
import { Listeners } from "./listeners.ts";

/**
 * The base class of watchers that run helper processes. The helpers start and stop with the watcher, and it fails if
 * one of them does.
 */
export class Watch<Item = never> extends Listeners<Item> {
  readonly #processes: LabProcess[] = [];

  /** Why the watcher failed, or null if it has not. Figures taken after a failure are invalid. */
  get failure(): string | null {
    return this.#processes.find(({ failure }) => failure !== null)?.failure ?? null;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((process) => process.stop()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  protected track(process: LabProcess): LabProcess {
    this.#processes.push(process);
    return process;
  }

  /** Awaits the start-up. If that fails, stops the helpers that already run. */
  protected async awaitStartup(startup: Promise<void>): Promise<this> {
    try {
      await startup;
      return this;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }
}
