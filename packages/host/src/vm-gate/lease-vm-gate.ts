import { QuorateError } from "@quorate/contracts";
import type { GateRenewal, GateClosing, GateStats } from "../gate/gate.ts";
import { LeaseRule, type LeaseGateOptions, type LeaseRequest } from "../gate/lease-gate.ts";
import type { StorageEndpoint, StorageNetwork } from "../storage/endpoints.ts";
import { DEBIAN_LIBVIRT_USER, vmUser } from "../definition/vm-number.ts";
import { coalesced } from "@quorate/contracts/jobs";
import type { HostContext } from "../tools/host-context.ts";
import { libvirtUserToRefuse } from "./network-ruleset.ts";
import {
  type GatedResources,
  graceMsOf,
  hookedTapsOf,
  type VmFilter,
  type VmReading,
  NOTHING_GATED,
  type SelectedOpening,
} from "./vm-filter.ts";
import type { GatedVm, ResetOptions, LoadOptions, VmGate, VmGateInspection, VmOpening } from "./vm-gate.ts";
import type { AddedTaps } from "./tap-groups.ts";
import { checkVms } from "./vm-ruleset.ts";
import type { VmSockets } from "./vm-sockets.ts";

/** The VM gate. It applies the permit rule to the VMs' taps and users, and manages their storage connections. */
export class LeaseVmGate implements VmGate {
  readonly #rule: LeaseRule<GatedResources, SelectedOpening, VmReading>;
  readonly #filter: VmFilter;
  readonly #sockets: VmSockets;
  #gated: GatedResources = NOTHING_GATED;
  /** Incremented by `close` and `unload`, so that a load that began earlier does not bring the tables back. */
  #generation = 0;
  /** A failover resets many VMs at once, and each inspection lists the rules of all. */
  readonly #inspectForReset = coalesced(() => this.#rule.inspect());

  constructor(context: HostContext, filter: VmFilter, sockets: VmSockets, options: LeaseGateOptions = {}) {
    this.#rule = new LeaseRule(context, filter, stillOpen, options);
    this.#filter = filter;
    this.#sockets = sockets;
  }

  warmUp(): Promise<void> {
    return this.#rule.warmUp();
  }

  isInUse(): Promise<boolean> {
    return this.#filter.isInUse();
  }

  async load(
    gatedVms: readonly GatedVm[],
    storage: readonly StorageEndpoint[],
    networks: readonly StorageNetwork[] = [],
    { libvirtUser = DEBIAN_LIBVIRT_USER, admittedUsers = [] }: LoadOptions = {},
  ): Promise<VmGateInspection["open"] | null> {
    const wanted = { gatedVms: [...gatedVms], storage: [...storage], networks: [...networks] };
    checkVms(wanted);
    const generation = this.#generation;
    const unmanagedUsers = [...new Set([...(await this.#sockets.unmanagedUsers(wanted)), ...admittedUsers])];
    if (generation !== this.#generation) return null;
    const gated = {
      ...wanted,
      unmanagedUsers,
      libvirtUser: libvirtUserToRefuse(networks, libvirtUser),
    };
    this.#gated = gated;
    // Adding one VM must not cancel the renewal of the others.
    await this.#rule.loadAfterRenewal(gated, (before) =>
      this.#filter.isDamaged ? undefined : inBoth(before, gated),
    );
    return this.#filter.found;
  }

  async hookPorts(gatedVms: readonly GatedVm[]): Promise<ReadonlyMap<string, QuorateError>> {
    const failures = await this.#filter.hook(gatedVms.flatMap(hookedTapsOf));
    return new Map(
      gatedVms.flatMap((gatedVm) => {
        const [error] = hookedTapsOf(gatedVm).flatMap((tap) => failures.get(tap) ?? []);
        return error === undefined ? [] : [[gatedVm.vm, error] as const];
      }),
    );
  }

  groupTaps(added: AddedTaps): Promise<readonly string[]> {
    return this.#filter.groupTaps(added);
  }

  get hasUnmanagedVms(): boolean {
    return this.#gated.unmanagedUsers.length > 0;
  }

  renew(request: LeaseRequest & { readonly open: readonly VmOpening[] }): Promise<GateRenewal> {
    const leased = request.open.filter((each) => each.endless !== true && graceMsOf(each) === 0);
    const closeIfLate = leased.length < request.open.length ? leased.map(({ vm }) => vm) : undefined;
    return this.#rule.renew({ ...request, closeIfLate }, (gated) => select(gated, request.open));
  }

  closeGate(vmNames?: readonly string[]): Promise<GateClosing> {
    return this.#rule.closeGate(vmNames);
  }

  async inspect(): Promise<VmGateInspection> {
    const { intact, differences, open } = await this.#rule.inspect();
    return { intact, differences, open };
  }

  stats(): GateStats {
    return this.#rule.stats();
  }

  async resetStorage(vm: string, options?: ResetOptions): Promise<void> {
    const gated = this.#gated;
    const gatedVm = vmNamed(gated.gatedVms, vm);
    await this.#assertClosed(vm);
    await this.#sockets.destroy(vmUser(gatedVm.number), gated, options);
    // The gate is checked again, because `ss` runs outside the gate's queue so that it cannot delay the renewals of
    // other VMs.
    await this.#assertClosed(vm);
  }

  async endAttempts(vm: string): Promise<void> {
    const gated = this.#gated;
    await this.#sockets.endAttempts(vmUser(vmNamed(gated.gatedVms, vm).number), gated);
  }

  async served(storage: readonly StorageEndpoint[]): Promise<readonly string[]> {
    const users = await this.#sockets.served(storage);
    return this.#gated.gatedVms.filter(({ number }) => users.includes(vmUser(number))).map(({ vm }) => vm);
  }

  async ungatedPeers(): Promise<ReadonlyMap<string, readonly StorageEndpoint[]>> {
    const gated = this.#gated;
    const byUser = Map.groupBy(await this.#sockets.ungated(gated), ({ user }) => user);
    return new Map(
      gated.gatedVms.flatMap(({ vm, number }) => {
        const peers = byUser.get(vmUser(number))?.map(({ address, port }) => ({ address, port }));
        return peers === undefined ? [] : [[vm, peers] as const];
      }),
    );
  }

  close(): Promise<void> {
    this.#generation += 1;
    return this.#rule.close();
  }

  unload(): Promise<void> {
    this.#generation += 1;
    return this.#rule.unload();
  }

  async #assertClosed(vm: string): Promise<void> {
    const { differences, open } = await this.#inspectForReset();
    const isOpen = open.some((opening) => opening.vm === vm && opening.storage);
    const why = isOpen ? `The storage gate of ${vm} is open.` : differences[0];
    if (why === undefined) return;
    throw new QuorateError("GATE_OPEN", `${vm} may connect to its storage: ${why}`, "Close the gate first.");
  }
}

/**
 * Returns the VMs that can still be renewed after a failed load: the kernel gates them already, and `closeGate` still knows
 * them.
 */
function inBoth(before: GatedResources, wanted: GatedResources): GatedResources {
  const numbers = new Map(before.gatedVms.map(({ vm, number }) => [vm, number]));
  return { ...wanted, gatedVms: wanted.gatedVms.filter(({ vm, number }) => numbers.get(vm) === number) };
}

function stillOpen({ open, unknownOpen }: VmReading, vmNames?: readonly string[]): string | undefined {
  if (vmNames === undefined) return open[0]?.vm ?? unknownOpen[0];
  return open.find(({ vm }) => vmNames.includes(vm))?.vm;
}

function select({ gatedVms }: GatedResources, openings: readonly VmOpening[]): readonly SelectedOpening[] {
  return openings.map((opening) => ({
    gatedVm: vmNamed(gatedVms, opening.vm),
    network: opening.network,
    storage: opening.storage,
    endless: opening.endless === true,
    graceMs: graceMsOf(opening),
  }));
}

function vmNamed(gatedVms: readonly GatedVm[], vm: string): GatedVm {
  const gatedVm = gatedVms.find((each) => each.vm === vm);
  if (gatedVm !== undefined) return gatedVm;
  throw new QuorateError("USAGE", `The gate holds no VM ${vm}.`, "load() the VMs before.");
}
