import { QuorateError } from "@quorate/contracts";
import type { FilterAnswer, NewPermit } from "../gate/kernel-filter.ts";
import type { LeaseGateOptions } from "../gate/lease-gate.ts";
import type { HostContext } from "../tools/host-context.ts";
import { FakeVmKernel } from "./fake-vm-kernel.ts";
import { LeaseVmGate } from "./lease-vm-gate.ts";
import {
  confinedUsersOf,
  ENDLESS_DAYS,
  type GatedResources,
  leasedUsersOf,
  type VmFilter,
  type VmReading,
  NOTHING_GATED,
  readOpenings,
  type SelectedOpening,
  tapsOf,
  userOf,
} from "./vm-filter.ts";
import type { AddedTaps } from "./tap-groups.ts";
import type { VmGate } from "./vm-gate.ts";
import { storageKeys } from "./vm-ruleset.ts";

export interface FakeVmGateOptions extends LeaseGateOptions {
  /** The kernel outlives the gate. Pass the same one again to simulate a restarted process. */
  readonly kernel?: FakeVmKernel;
  /** Runs before every transaction reaches the kernel, so that a test can inject delays. */
  beforeTransaction?(): Promise<void> | void;
}

class FakeVmFilter implements VmFilter {
  readonly #kernel: FakeVmKernel;
  readonly #beforeTransaction: () => Promise<void> | void;
  #gated: GatedResources = NOTHING_GATED;
  readonly toolStarts = 1;
  readonly isDamaged = false;
  found: VmReading["open"] | null = null;

  constructor(kernel: FakeVmKernel, beforeTransaction: () => Promise<void> | void) {
    this.#kernel = kernel;
    this.#beforeTransaction = beforeTransaction;
  }

  async warmUp(): Promise<void> {}

  async isInUse(): Promise<boolean> {
    return this.#kernel.storage !== undefined;
  }

  async load(gated: GatedResources): Promise<void> {
    await this.#beforeTransaction();
    this.#gated = gated;
    const isUnchanged = this.#kernel.storage?.join() === storageKeys(gated.storage).join();
    this.#kernel.setGated(gated.storage, gated.networks, confinedUsersOf(gated.gatedVms));
    this.#kernel.refusedUser = gated.libvirtUser;
    this.#kernel.lease(leasedUsersOf(gated.gatedVms));
    this.#kernel.allowUnmanaged(gated.unmanagedUsers);
    this.found = isUnchanged ? this.#openings().open : null;
  }

  async hook(taps: readonly string[]): Promise<ReadonlyMap<string, QuorateError>> {
    const error = new QuorateError("TOOL_FAILED", "nft failed: Operation not supported.", "Try again.");
    return new Map(taps.filter((tap) => this.#kernel.unhookable.has(tap)).map((tap) => [tap, error]));
  }

  async groupTaps({ number, taps, confirm }: AddedTaps): Promise<readonly string[]> {
    const { groups, unhookable } = this.#kernel;
    for (const tap of await confirm())
      if (taps.includes(tap) && !unhookable.has(tap)) groups.set(tap, number);
    return taps.filter((tap) => groups.get(tap) === number);
  }

  async permit({ number, timeoutMs }: NewPermit): Promise<FilterAnswer> {
    await this.#beforeTransaction();
    if (this.#kernel.storage === undefined) return NO_ENTRY;
    if (!this.#kernel.addPermit(number, timeoutMs)) return { kind: "failed", message: "File exists" };
    return { kind: "done" };
  }

  async commit(
    permitNumber: number,
    openings: readonly SelectedOpening[],
    timeoutMs: number,
    next: NewPermit | null,
  ): Promise<FilterAnswer> {
    await this.#beforeTransaction();
    if (this.#kernel.storage === undefined || !this.#kernel.takePermit(permitNumber)) return NO_ENTRY;
    if (next !== null) this.#kernel.addPermit(next.number, next.timeoutMs);
    const timeouts = openings.flatMap(({ gatedVm, network, storage, endless, graceMs }) => {
      const keys = [...(network ? tapsOf(gatedVm) : []), ...(storage ? [userOf(gatedVm)] : [])];
      return keys.map((key) => [key, endless ? ENDLESS_DAYS * 86_400_000 : timeoutMs + graceMs] as const);
    });
    this.#kernel.open(new Map(timeouts));
    return { kind: "done" };
  }

  async closeGate(vmNames?: readonly string[]): Promise<FilterAnswer> {
    await this.#beforeTransaction();
    if (this.#kernel.storage === undefined) return NO_ENTRY;
    const gatedVms = this.#gated.gatedVms.filter(({ vm }) => vmNames?.includes(vm));
    if (vmNames === undefined) this.#kernel.closeGate();
    else this.#kernel.closeGate(gatedVms.flatMap((gatedVm) => [...tapsOf(gatedVm), userOf(gatedVm)]));
    return { kind: "done" };
  }

  async read(): Promise<VmReading> {
    await this.#beforeTransaction();
    const gated = this.#kernel.storage;
    const differences: string[] = [];
    if (gated === undefined) differences.push("table bridge quorate_machines is missing");
    else if (gated.join() !== storageKeys(this.#gated.storage).join()) {
      differences.push("table inet quorate_machines does not hold exactly the storage");
    }
    return { differences, ...this.#openings() };
  }

  #openings() {
    const found = this.#kernel.openKeys.map((key) => ({ key, remainingUs: this.#kernel.remainingUs(key) }));
    const taps = found.filter(({ key }) => !/^\d+$/.test(key));
    const users = found.filter(({ key }) => /^\d+$/.test(key));
    return readOpenings(this.#gated.gatedVms, { taps, users });
  }

  async unload(): Promise<void> {
    await this.#beforeTransaction();
    this.#kernel.flushRuleset();
  }

  async close(): Promise<void> {}
}

const NO_ENTRY: FilterAnswer = { kind: "no-entry", message: "No such file or directory" };

/** Creates a VM gate that applies the real permit rule to an in-memory kernel, using the context's clock. */
export function createFakeVmGate(context: HostContext, options: FakeVmGateOptions = {}): VmGate {
  const kernel = options.kernel ?? new FakeVmKernel(() => context.nowUs());
  const filter = new FakeVmFilter(kernel, options.beforeTransaction ?? ((): void => {}));
  const sockets = {
    async destroy(...target: Parameters<FakeVmKernel["destroyConnections"]>): Promise<void> {
      kernel.destroyConnections(...target);
    },
    // The fake kernel has no attempts that wait.
    endAttempts: () => Promise.resolve(),
    async unmanagedUsers(...target: Parameters<FakeVmKernel["unmanagedUsers"]>): Promise<readonly number[]> {
      return kernel.unmanagedUsers(...target);
    },
    async ungated(...target: Parameters<FakeVmKernel["ungated"]>) {
      return kernel.ungated(...target);
    },
    async served(...target: Parameters<FakeVmKernel["served"]>): Promise<readonly number[]> {
      return kernel.served(...target);
    },
  };
  return new LeaseVmGate(context, filter, sockets, options);
}
