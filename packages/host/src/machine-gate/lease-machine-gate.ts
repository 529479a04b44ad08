import { QuorateError } from "@quorate/contracts";
import type { GateRenewal, GateClosing, GateStats } from "../gate/gate.ts";
import { LeaseRule, type LeaseGateOptions, type LeaseRequest } from "../gate/lease-gate.ts";
import type { StorageEndpoint, StorageNetwork } from "../hypervisor/hypervisor.ts";
import { vmUser } from "../hypervisor/machine-number.ts";
import type { HostContext } from "../tools/host-context.ts";
import {
  type HeldVms,
  hookedTapsOf,
  type VmFilter,
  type VmReading,
  NOTHING_HELD,
  type SelectedOpening,
} from "./machine-filter.ts";
import type { GatedVm, VmGate, VmGateInspection, VmOpening } from "./machine-gate.ts";
import { checkVms } from "./machine-ruleset.ts";
import type { VmSockets } from "./machine-sockets.ts";

/** The VM gate. It applies the permit rule to the VMs' taps and users, and manages their storage connections. */
export class LeaseVmGate implements VmGate {
  readonly #rule: LeaseRule<HeldVms, SelectedOpening, VmReading>;
  readonly #filter: VmFilter;
  readonly #sockets: VmSockets;
  #held: HeldVms = NOTHING_HELD;
  /** Incremented by `close` and `unload`, so that a load that began earlier does not bring the tables back. */
  #lifetime = 0;

  constructor(context: HostContext, filter: VmFilter, sockets: VmSockets, options: LeaseGateOptions = {}) {
    this.#rule = new LeaseRule(context, filter, stillOpen, options);
    this.#filter = filter;
    this.#sockets = sockets;
  }

  warmUp(): Promise<void> {
    return this.#rule.warmUp();
  }

  async load(
    machines: readonly GatedVm[],
    storage: readonly StorageEndpoint[],
    networks: readonly StorageNetwork[] = [],
  ): Promise<VmGateInspection["open"] | null> {
    const wanted = { machines: [...machines], storage: [...storage], networks: [...networks] };
    checkVms(wanted);
    const lifetime = this.#lifetime;
    const outsiders = await this.#sockets.outsiders(wanted);
    if (lifetime !== this.#lifetime) return null;
    const held = { ...wanted, outsiders };
    this.#held = held;
    // Adding one VM must not cancel the renewal of the others.
    await this.#rule.loadInTurn(held, (before) =>
      this.#filter.isDamaged ? undefined : inBoth(before, held),
    );
    return this.#filter.found;
  }

  async hookPorts(machines: readonly GatedVm[]): Promise<ReadonlyMap<string, QuorateError>> {
    const failures = await this.#filter.hook(machines.flatMap(hookedTapsOf));
    return new Map(
      machines.flatMap((machine) => {
        const [error] = hookedTapsOf(machine).flatMap((tap) => failures.get(tap) ?? []);
        return error === undefined ? [] : [[machine.vm, error] as const];
      }),
    );
  }

  get hasOutsiders(): boolean {
    return this.#held.outsiders.length > 0;
  }

  renew(request: LeaseRequest & { readonly open: readonly VmOpening[] }): Promise<GateRenewal> {
    const leased = request.open.filter(({ endless }) => endless !== true).map(({ vm }) => vm);
    const closeIfLate = leased.length < request.open.length ? leased : undefined;
    return this.#rule.renew({ ...request, closeIfLate }, (held) => select(held, request.open));
  }

  shut(vms?: readonly string[]): Promise<GateClosing> {
    return this.#rule.shut(vms);
  }

  async inspect(): Promise<VmGateInspection> {
    const { intact, differences, open } = await this.#rule.inspect();
    return { intact, differences, open };
  }

  stats(): GateStats {
    return this.#rule.stats();
  }

  async resetStorage(vm: string): Promise<void> {
    const held = this.#held;
    const machine = vmNamed(held.machines, vm);
    await this.#assertClose(vm);
    await this.#sockets.destroy(vmUser(machine.number), held);
    // The gate is checked again, because `ss` runs outside the gate's queue so that it cannot delay the renewals of
    // other VMs.
    await this.#assertClose(vm);
  }

  async served(storage: readonly StorageEndpoint[]): Promise<readonly string[]> {
    const users = await this.#sockets.served(storage);
    return this.#held.machines.filter(({ number }) => users.includes(vmUser(number))).map(({ vm }) => vm);
  }

  async unheldPeers(): Promise<ReadonlyMap<string, readonly StorageEndpoint[]>> {
    const held = this.#held;
    const byUser = Map.groupBy(await this.#sockets.unheld(held), ({ user }) => user);
    return new Map(
      held.machines.flatMap(({ vm, number }) => {
        const peers = byUser.get(vmUser(number))?.map(({ address, port }) => ({ address, port }));
        return peers === undefined ? [] : [[vm, peers] as const];
      }),
    );
  }

  close(): Promise<void> {
    this.#lifetime += 1;
    return this.#rule.close();
  }

  unload(): Promise<void> {
    this.#lifetime += 1;
    return this.#rule.unload();
  }

  async #assertClose(vm: string): Promise<void> {
    const { differences, open } = await this.#rule.inspect();
    const isOpen = open.some((opening) => opening.vm === vm && opening.storage);
    const why = isOpen ? `The storage gate of ${vm} is open.` : differences[0];
    if (why === undefined) return;
    throw new QuorateError("GATE_OPEN", `${vm} may connect to its storage: ${why}`, "Close the gate first.");
  }
}

/**
 * Returns the VMs that can still be renewed after a failed load: the kernel gates them already, and `shut` still knows
 * them.
 */
function inBoth(before: HeldVms, wanted: HeldVms): HeldVms {
  const numbers = new Map(before.machines.map(({ vm, number }) => [vm, number]));
  return { ...wanted, machines: wanted.machines.filter(({ vm, number }) => numbers.get(vm) === number) };
}

function stillOpen({ open, strangers }: VmReading, vms?: readonly string[]): string | undefined {
  if (vms === undefined) return open[0]?.vm ?? strangers[0];
  return open.find(({ vm }) => vms.includes(vm))?.vm;
}

function select({ machines }: HeldVms, openings: readonly VmOpening[]): readonly SelectedOpening[] {
  return openings.map(({ vm, network, storage, endless }) => ({
    machine: vmNamed(machines, vm),
    network,
    storage,
    endless: endless === true,
  }));
}

function vmNamed(machines: readonly GatedVm[], vm: string): GatedVm {
  const machine = machines.find((each) => each.vm === vm);
  if (machine !== undefined) return machine;
  throw new QuorateError("USAGE", `The gate holds no machine ${vm}.`, "load() the machines before.");
}
