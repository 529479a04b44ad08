import { type FSWatcher, watch } from "node:fs";
import { stat } from "node:fs/promises";
import { join } from "node:path";

/**
 * Where libvirt's QEMU driver writes down what runs, a file for each domain, anew before and after every change: the only
 * sign of a snapshot, for which there is no event. What stands there is its own affair; we only see that it was written.
 */
export const STATUS_DIRECTORY = "/run/libvirt/qemu";

/** Null where libvirt keeps no such file, or another libvirt is meant. */
export async function markOf(directory: string, name: string): Promise<string | null> {
  try {
    const { ino, mtimeNs, size } = await stat(join(directory, `${name}.xml`), { bigint: true });
    return `${ino} ${mtimeNs} ${size}`;
  } catch {
    return null;
  }
}

/** Calls back when one of those files was written. Nothing depends on it: it only makes a change known sooner. */
export class StatusDirectory {
  readonly #directory: string;
  readonly #changed: () => void;
  #watcher: FSWatcher | undefined;

  constructor(directory: string, changed: () => void) {
    this.#directory = directory;
    this.#changed = changed;
  }

  /** Again whenever it may have come into being: it is libvirtd that makes it. */
  follow(): void {
    if (this.#watcher !== undefined) return;
    try {
      const watcher = watch(this.#directory, { persistent: false }, (_event, file) => {
        // The file that takes the place of the old one is written beside it first.
        if (file === null || file.endsWith(".xml")) this.#changed();
      });
      watcher.on("error", () => this.close());
      this.#watcher = watcher;
    } catch {
      this.#watcher = undefined;
    }
  }

  close(): void {
    this.#watcher?.close();
    this.#watcher = undefined;
  }
}
