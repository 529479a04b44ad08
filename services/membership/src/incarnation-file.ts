import { randomInt } from "node:crypto";
import { openSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { INCARNATION_MAX, nextIncarnation } from "@quorate/core-membership";
import { type Logger, loadStateFile, overwriteStateFileSync, writeStateFileSync } from "@quorate/runtime";
import { z } from "zod";

const IncarnationFileSchema = z.object({ incarnation: z.int().min(1).max(INCARNATION_MAX) });

/** The upper bound on the numbers that a start skips when it cannot store its incarnation. */
const SKIP_MAX = 4096;

/**
 * Stores the newest incarnation. The cluster's safety does not depend on it: losing it is harmless while the clock
 * moves forward, and otherwise peers report the number that they know (`raiseIncarnationAbove` in the core). So a full or broken
 * disk degrades the node but never silences it.
 */
export class IncarnationFile {
  readonly #path: string;
  readonly #logger: Logger;
  #unwritten: number | null = null;
  #file: number | null = null;

  constructor(stateDir: string, logger: Logger) {
    this.#path = join(stateDir, "membership.state");
    this.#logger = logger;
  }

  /** Chooses the incarnation for this start, and stores it if the disk allows. */
  next(): number {
    const incarnation = nextIncarnation(this.#read(), Date.now());
    if (this.write(incarnation)) return incarnation;
    // The next start will not know this number, so a random offset makes it unlikely to choose the same one.
    return Math.min(INCARNATION_MAX, incarnation + randomInt(1, SKIP_MAX));
  }

  /** Lets later writes succeed after this process has given up root. */
  keepOpen(): void {
    try {
      this.#file = openSync(this.#path, "r+");
    } catch {
      // The disk has refused the first write too, which is reported.
    }
  }

  /** Returns false when the write failed. `retry` repeats it. */
  write(incarnation: number): boolean {
    try {
      if (this.#file === null) writeStateFileSync(this.#path, { incarnation });
      else overwriteStateFileSync(this.#file, this.#path, { incarnation });
      this.#unwritten = null;
      return true;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (this.#unwritten === null) {
        this.#logger.error({ code: error.code, hint: error.hint }, error.message);
      }
      this.#unwritten = incarnation;
      return false;
    }
  }

  retry(): void {
    if (this.#unwritten !== null) this.write(this.#unwritten);
  }

  get durable(): boolean {
    return this.#unwritten === null;
  }

  #read(): number | null {
    const { state, refused } = loadStateFile(this.#path, IncarnationFileSchema);
    if (refused !== null) {
      const { code, hint, message } = refused;
      this.#logger.warn({ code, hint }, `${message} Its heartbeats are numbered by the clock instead.`);
    }
    return state?.incarnation ?? null;
  }
}
