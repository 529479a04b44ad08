import type { VmsLoop } from "@quorate/core-failover";
import type { VmGate } from "@quorate/host";
import { endpointOf } from "./storage-watcher.ts";

export interface ServedWatchOptions {
  readonly machines: Pick<VmsLoop, "host" | "toHost">;
  readonly gate: Pick<VmGate, "served">;
  complain(error: unknown): void;
}

const LOOK_EVERY_MS = 1000;

/**
 * Finds the VMs on this host that an unreachable storage no longer serves. A failed probe says nothing about their
 * existing connections: a storage that is full, or closed for maintenance, refuses new connections but keeps serving
 * old ones.
 */
export class ServedWatch {
  readonly #options: ServedWatchOptions;
  #gone: readonly string[] = [];
  #told = "";
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(options: ServedWatchOptions) {
    this.#options = options;
  }

  /** Sets the storages that are currently unreachable. */
  follow(gone: readonly string[]): void {
    this.#gone = gone;
    void this.#look();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
  }

  async #look(): Promise<void> {
    clearTimeout(this.#timer);
    const gone = this.#gone;
    const vms = gone.length === 0 ? [] : await this.#unserved(gone);
    // The result is obsolete if the watcher was closed or a newer poll has begun.
    if (this.#closed || gone !== this.#gone) return;
    if (vms.join() !== this.#told) {
      this.#told = vms.join();
      this.#options.machines.toHost({ kind: "unserved", vms });
    }
    clearTimeout(this.#timer);
    if (gone.length > 0) this.#timer = setTimeout(() => void this.#look(), LOOK_EVERY_MS);
  }

  async #unserved(gone: readonly string[]): Promise<string[]> {
    const { machines, gate, complain } = this.#options;
    const needing = Object.values(machines.host.vms).flatMap(({ vm, copy, record }) =>
      copy !== null && record?.storages.some((storage) => gone.includes(storage)) === true ? vm : [],
    );
    if (needing.length === 0) return [];
    try {
      const served = await gate.served(gone.flatMap((name) => endpointOf(name) ?? []));
      return needing.filter((vm) => !served.includes(vm)).sort();
    } catch (error) {
      // A VM whose state is unknown is not reported as unserved.
      complain(error);
      return [];
    }
  }
}
