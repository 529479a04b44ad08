import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type HostRefusal, printable, QuorateError } from "@quorate/contracts";
import type { HostResources } from "@quorate/host/resources";

const CHECK_EVERY_MS = 15_000;

/**
 * Finds out whether this host would refuse every VM. A full disk is seen in advance. Any other cause shows only in a
 * failed start, which may be the VM's own fault, so an empty domain is tried then, and again until it starts.
 */
export class StartWatch {
  readonly #resources: Pick<HostResources, "fullDirectory" | "testStart">;
  /** This file exists while the host is suspect, so that the next incarnation goes on checking. */
  readonly #marker: string;
  #checkAtMs = 0;
  #full: string | null = null;
  /** A VM has started although this directory was full. */
  #harmless: string | null = null;
  #isSuspect: boolean;
  #refusal: string | null = null;
  #starts = 0;

  constructor(resources: Pick<HostResources, "fullDirectory" | "testStart">, runDir: string) {
    this.#resources = resources;
    this.#marker = join(runDir, "start-failed");
    this.#isSuspect = existsSync(this.#marker);
  }

  get refusals(): HostRefusal[] {
    if (this.#full !== null && (this.#full !== this.#harmless || this.#refusal !== null))
      return [
        {
          kind: "disk space",
          what: `free space in ${this.#full} (its disk is full)`,
          remedy: `Free space or inodes there: df --output=target,avail,iavail ${this.#full}`,
        },
      ];
    if (this.#refusal === null) return [];
    const remedy = `Repair this: ${printable(this.#refusal)}`;
    return [{ kind: "working libvirt", what: "a libvirt that can start VMs", remedy }];
  }

  onStart(hasSucceeded: boolean): void {
    if (hasSucceeded) {
      this.#starts += 1;
      [this.#harmless, this.#refusal] = [this.#full, null];
    } else if (!this.#isSuspect) this.#checkAtMs = 0;
    this.#suspect(!hasSucceeded);
  }

  /** Checks if that is due. What cannot be found out stays as it was. Calls must not overlap. */
  async refresh(nowMs = performance.now()): Promise<void> {
    if (nowMs < this.#checkAtMs) return;
    this.#checkAtMs = nowMs + CHECK_EVERY_MS;
    try {
      this.#full = await this.#resources.fullDirectory();
      if (this.#full === null) this.#harmless = null;
      if (!this.#isSuspect) return;
      const starts = this.#starts;
      const refusal = await this.#resources.testStart();
      if (starts !== this.#starts) return;
      this.#refusal = refusal;
      this.#suspect(refusal !== null);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }

  #suspect(isSuspect: boolean): void {
    if (isSuspect === this.#isSuspect) return;
    this.#isSuspect = isSuspect;
    try {
      if (isSuspect) writeFileSync(this.#marker, "");
      else rmSync(this.#marker, { force: true });
    } catch {
      // If /run is full, the next incarnation finds that by itself.
    }
  }
}
