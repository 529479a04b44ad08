import { existsSync, lstatSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Decision, Reason } from "@quorate/contracts";
import type { Notifier } from "@quorate/notify";
import { notifyFilePath, type ServiceContext } from "@quorate/runtime";

/** The notifier's entry point, relative to this file: in the bundle, and in a checkout that is not built. */
const PROGRAMS = ["notifier.js", "notifier-main.ts"];

/** Runs the notifier while the host has a notify file. Without one, its code is not even loaded. */
export class NotifierLoader {
  readonly #context: ServiceContext;
  readonly #record: (reason: Reason) => void;
  #notifier: Notifier | null = null;
  #change: Promise<void> | null = null;

  constructor(context: ServiceContext, record: (reason: Reason) => void) {
    this.#context = context;
    this.#record = record;
  }

  reconcile(): void {
    const isWanted = hasEntry(notifyFilePath(this.#context.configFile));
    if (this.#change !== null || isWanted === (this.#notifier !== null)) return;
    this.#change = (isWanted ? this.#start() : this.#stop(true))
      // The program may be missing briefly during an upgrade. The next call tries again.
      .catch((error: unknown) =>
        this.#context.logger.warn({ error: String(error) }, "the notifier cannot be switched"),
      )
      .finally(() => {
        this.#change = null;
      });
  }

  onDecision(decision: Decision): void {
    this.#notifier?.onDecision(decision);
  }

  async close(): Promise<void> {
    await this.#change;
    await this.#stop(false);
  }

  async #start(): Promise<void> {
    const files = PROGRAMS.map((name) => join(import.meta.dirname, name));
    const file = files.find((path) => existsSync(path)) ?? files[0] ?? "";
    const program = (await import(pathToFileURL(file).href)) as { Notifier: typeof Notifier };
    this.#notifier = new program.Notifier(this.#context, this.#record);
  }

  async #stop(isSwitchedOff: boolean): Promise<void> {
    const notifier = this.#notifier;
    this.#notifier = null;
    await notifier?.close(isSwitchedOff);
  }
}

/** A broken link counts too, so that `quorate status` can say what is wrong with it. */
function hasEntry(path: string): boolean {
  try {
    return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch {
    return false;
  }
}
