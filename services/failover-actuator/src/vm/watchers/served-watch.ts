import type { VmsLoop } from "@quorate/core-vm";
import type { HostStorage, VmGate } from "@quorate/host";
import type { GateRuleset } from "../gates/ruleset.ts";
import { endpointOf } from "./storage-watcher.ts";

export interface ServedWatchOptions {
  readonly vmLoop: Pick<VmsLoop, "host" | "toHost">;
  readonly gate: Pick<VmGate, "served">;
  /** Knows the connections to the storages whose names are no endpoints. */
  readonly kinds: Pick<HostStorage, "served">;
  readonly ruleset: Pick<GateRuleset, "numberOf">;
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
    const { vmLoop, gate, kinds, ruleset, logFailure } = this.#options;
    const needing = Object.values(vmLoop.host.vms).flatMap(({ vm, instance, record }) => {
      const storages =
        instance === null ? [] : (record?.storages.filter((name) => gone.includes(name)) ?? []);
      return storages.length === 0 ? [] : { vm, storages };
    });
    if (needing.length === 0) return [];
    try {
      const served = await gate.served(gone.flatMap((name) => endpointOf(name) ?? []));
      const byKind = new Map<string, readonly number[]>();
      for (const name of gone) if (endpointOf(name) === null) byKind.set(name, await kinds.served(name));
      const isServed = (vm: string, name: string) =>
        byKind.get(name)?.some((number) => number === ruleset.numberOf(vm)) ?? served.includes(vm);
      return needing
        .flatMap(({ vm, storages }) => (storages.every((name) => isServed(vm, name)) ? [] : vm))
        .sort();
    } catch (error) {
      // A VM whose state is unknown is not reported as unserved.
      logFailure(error);
      return [];
    }
  }
}
