import type { LabProcess } from "./lab-process.ts";
import { Listeners } from "./listeners.ts";

/** Who looks at a lab by programs of its own: they begin and end with it, and the failure of one is its own. */
export class Watch<Thing = never> extends Listeners<Thing> {
  readonly #processes: LabProcess[] = [];

  /** Why looking ended by itself; null while all is well. Figures taken after a failure mean nothing. */
  get failure(): string | null {
    return this.#processes.find(({ failure }) => failure !== null)?.failure ?? null;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((process) => process.stop()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  protected keep(process: LabProcess): LabProcess {
    this.#processes.push(process);
    return process;
  }

  /** When the beginning fails, what runs already is ended. */
  protected async begun(beginning: Promise<void>): Promise<this> {
    try {
      await beginning;
      return this;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }
}
