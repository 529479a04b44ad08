import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Remembers for the next incarnation which guests Quorate paused. The VM's record shows that too, but it cannot be
 * written on a full disk, and the guest must be paused regardless. The markers are in the run directory, which is in
 * memory, so a reboot ends them together with the paused guest.
 */
export class OwnPauses {
  readonly #directory: string;

  constructor(runDir: string) {
    this.#directory = join(runDir, "paused");
  }

  has(vm: string): boolean {
    return existsSync(join(this.#directory, vm));
  }

  /** Throws file system errors. */
  add(vm: string): void {
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    writeFileSync(join(this.#directory, vm), "");
  }

  delete(vm: string): void {
    rmSync(join(this.#directory, vm), { force: true });
  }
}
