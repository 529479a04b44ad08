/** A host's logouts of the console. Each of the two processes that learn of them writes its own file, and reads both. */
import { join } from "node:path";
import { isSameJson, type Logouts, LogoutsSchema, mergeLogouts } from "@quorate/contracts";
import { serialQueue } from "@quorate/contracts/jobs";
import { readStateFile, writeStateFile } from "./state-file.ts";

const FILES = { journal: "console-logouts.state", "config-distributor": "peer-logouts.state" } as const;

export class LogoutFiles {
  readonly #stateDir: string;
  readonly #own: string;
  readonly #enqueue = serialQueue();

  constructor(stateDir: string, writer: keyof typeof FILES) {
    this.#stateDir = stateDir;
    this.#own = FILES[writer];
  }

  read(): Logouts {
    return mergeLogouts(
      Object.values(FILES).map((name) => this.#readFile(name)),
      Date.now(),
    );
  }

  /** Returns all logouts, once the new ones are on disk. Throws QuorateError DISK_FULL. */
  add(logouts: Logouts): Promise<Logouts> {
    return this.#enqueue(async () => {
      const known = this.read();
      const all = mergeLogouts([known, logouts], Date.now());
      if (!isSameJson(all, known)) await writeStateFile(join(this.#stateDir, this.#own), all);
      return all;
    });
  }

  #readFile(name: string): Logouts {
    try {
      return readStateFile(join(this.#stateDir, name), LogoutsSchema) ?? {};
    } catch {
      // The other hosts have copies, and the next exchange replaces a damaged file.
      return {};
    }
  }
}
