import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Which guests were paused by us, for the next life of this process: a record says so too, but a full disk takes no record,
 * and the guest must be paused all the same. In the run directory, which is memory, as the paused guest is: a boot ends both.
 */
export class OwnPauses {
  readonly #directory: string;

  constructor(runDir: string) {
    this.#directory = join(runDir, "paused");
  }

  has(vm: string): boolean {
    return existsSync(join(this.#directory, vm));
  }

  /** Throws what the file system says. */
  add(vm: string): void {
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    writeFileSync(join(this.#directory, vm), "");
  }

  delete(vm: string): void {
    rmSync(join(this.#directory, vm), { force: true });
  }
}
