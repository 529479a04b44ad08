import { basename } from "node:path";
import { type LunPath, readLunPaths } from "./block-devices.ts";

/** Reads this host's paths without scanning all disks for each LUN, which would stall the process that renews the leases. */
export class LunPaths {
  readonly #disks: string;
  #all: readonly LunPath[] = [];
  #isFresh = false;

  /** `disks` is the directory that lists the host's disks. */
  constructor(disks: string) {
    this.#disks = disks;
  }

  /** Scans at most once in a turn of the event loop. */
  all(): readonly LunPath[] {
    if (this.#isFresh) return this.#all;
    this.#all = readLunPaths(this.#disks);
    this.#isFresh = true;
    setImmediate(() => {
      this.#isFresh = false;
    });
    return this.#all;
  }

  /** Reads the paths again that the last scan found for this LUN, because a device's name may have gone to another. */
  of(lun: string): LunPath[] {
    const names = this.#all.flatMap(({ device, wwid }) => (wwid === lun ? basename(device) : []));
    return readLunPaths(this.#disks, names).filter(({ wwid }) => wwid === lun);
  }
}
