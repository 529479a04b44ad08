import type { VmsLoop } from "@quorate/core-vm";
import type { VmGate } from "@quorate/host";
import { endpointOf } from "./storage-watcher.ts";

export interface ServedWatchOptions {
  readonly vmLoop: Pick<VmsLoop, "host" | "toHost">;
  readonly gate: Pick<VmGate, "served">;
  logFailure(error: unknown): void;
}

const POLL_MS = 1000;

/**
 * Finds the VMs on this host that an unreachable storage no longer serves. A failed probe says nothing about their
 * existing connections: a storage that is full, or closed for maintenance, refuses new connections but keeps serving
 * old ones.
 */
export class ServedWatch {
  readonly #options: ServedWatchOptions;
  #gone: readonly string[] = [];
  #lastSent = "";
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(options: ServedWatchOptions) {
    this.#options = options;
  }

  /** Sets the storages that are currently unreachable. */
  follow(gone: readonly string[]): void {
    this.#gone = gone;
    void this.#poll();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
  }

  async #poll(): Promise<void> {
    clearTimeout(this.#timer);
    const gone = this.#gone;
    const vms = gone.length === 0 ? [] : await this.#unserved(gone);
    // The result is obsolete if the watcher was closed or a newer poll has begun.
    if (this.#closed || gone !== this.#gone) return;
    if (vms.join() !== this.#lastSent) {
      this.#lastSent = vms.join();
      this.#options.vmLoop.toHost({ kind: "unserved", vms });
    }
    clearTimeout(this.#timer);
    if (gone.length > 0) this.#timer = setTimeout(() => void this.#poll(), POLL_MS);
  }

  async #unserved(gone: readonly string[]): Promise<string[]> {
    const { vmLoop, gate, logFailure } = this.#options;
    const needing = Object.values(vmLoop.host.vms).flatMap(({ vm, instance, record }) =>
      instance !== null && record?.storages.some((storage) => gone.includes(storage)) === true ? vm : [],
    );
    if (needing.length === 0) return [];
    try {
      const served = await gate.served(gone.flatMap((name) => endpointOf(name) ?? []));
      return needing.filter((vm) => !served.includes(vm)).sort();
    } catch (error) {
      // A VM whose state is unknown is not reported as unserved.
      logFailure(error);
      return [];
    }
  }
}
