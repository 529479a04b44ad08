import { type FSWatcher, watch } from "node:fs";
import { stat } from "node:fs/promises";
import { join } from "node:path";

/**
 * Libvirt's QEMU driver has a status file here for each running domain, and rewrites it before and after every change.
 * That is the only sign of a snapshot, for which there is no event. The content is private to libvirt, so nothing
 * depends on it: `isConfirmed` only saves time.
 */
export const STATUS_DIRECTORY = "/run/libvirt/qemu";

/** Returns a stamp that changes when the domain's status file is written, or null if the directory has no such file. */
export function statusStampOf(directory: string, name: string): Promise<string | null> {
  return fileStampOf(join(directory, `${name}.xml`));
}

/** Returns a stamp that differs for each process of the domain, or null if it has none. It does not wait for libvirt. */
export function processStampOf(name: string): Promise<string | null> {
  return fileStampOf(join(STATUS_DIRECTORY, `${name}.pid`));
}

export async function fileStampOf(path: string): Promise<string | null> {
  try {
    const { ino, mtimeNs, size } = await stat(path, { bigint: true });
    return `${ino} ${mtimeNs} ${size}`;
  } catch {
    return null;
  }
}

/** Calls back when a status file is written. This only speeds up detection; correctness does not depend on it. */
export class StatusDirectory {
  readonly #directory: string;
  readonly #listeners: (() => void)[] = [];
  #watcher: FSWatcher | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  listen(changed: () => void): void {
    this.#listeners.push(changed);
    this.follow();
  }

  /** Starts watching the directory. Libvirtd creates it, so call this again whenever it may have appeared. */
  follow(): void {
    if (this.#watcher !== undefined) return;
    try {
      const watcher = watch(this.#directory, { persistent: false }, (_event, file) => {
        // Libvirt first writes a temporary file beside the old one, which is ignored here.
        if (file === null || file.endsWith(".xml")) for (const changed of this.#listeners) changed();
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
