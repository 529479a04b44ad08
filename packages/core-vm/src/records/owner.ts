/** The part of every host in reconciling: it applies the commands in the cluster's records to its own (ADR 51). */
import type { DesiredVm, VmId, VmRecord } from "@quorate/contracts";
import { desiredOf, isOfPredecessor, recordChange, settingsAfter, type VmSettings } from "../desired.ts";
import type { VmsLoop } from "../loop.ts";
import { ChangedVms } from "./changed-vms.ts";

type Loop = Pick<VmsLoop, "host" | "cluster" | "inventory" | "toHost">;

/** What the shell has to prepare before an entry can be applied. */
export interface Preparation {
  readonly desired: DesiredVm;
  /** This host's record of the same VM. It is null if there is none, or only that of a forgotten VM with this name. */
  readonly previous: VmRecord | null;
  /** The entry brings a definition that this host has to fetch. */
  readonly needsDefinition: boolean;
  /** The definition in this host's record of that name, when the preparation began. */
  readonly ownDefinition: string | undefined;
}

export class CommandApplier {
  readonly #loop: Loop;
  readonly #changed: ChangedVms;
  /** The VMs that have changed, until they are seen to need nothing from this host. */
  readonly #open = new Set<VmId>();
  /** The facts about this host under which the other VMs were found to need nothing. */
  #role = "";

  constructor(loop: Loop) {
    this.#loop = loop;
    this.#changed = new ChangedVms(loop);
  }

  /** Before its first inspection, this host does not know whether a VM of a given name runs here. */
  get isReady(): boolean {
    return this.#loop.host.instancesSeenAtUs !== null;
  }

  /** Returns the entries that this host has to apply. */
  pending(): DesiredVm[] {
    const { nodes, isMaster, desired: { vms = {} } = {} } = this.#loop.cluster;
    const role = `${nodes.join()} ${isMaster} ${this.#haveAllReported}`;
    if (role !== this.#role) for (const vm of Object.keys(vms)) this.#open.add(vm);
    this.#role = role;
    for (const vm of this.#changed.take()) this.#open.add(vm);
    const pending: DesiredVm[] = [];
    for (const vm of this.#open) {
      const desired = desiredOf(vms, vm);
      if (desired === undefined || this.#changeFor(desired) === null) this.#open.delete(vm);
      else pending.push(desired);
    }
    return pending;
  }

  prepare(desired: DesiredVm): Preparation {
    const own = this.#ownRecord(desired);
    const previous = own === null || isOfPredecessor(own, desired) ? null : own;
    const isDefined = previous === null || "definition" in settingsAfter(previous.applied, desired);
    const needsDefinition = isDefined && desired.record.wanted !== "undefined";
    return { desired, previous, needsDefinition, ownDefinition: own?.definition };
  }

  /** Writes this host's record. `derived` holds the settings that follow from the fetched definition. */
  apply(
    { desired, ownDefinition }: Preparation,
    derived: Partial<VmSettings>,
  ): "applied" | "not-needed" | "try-again" {
    // Either record may have changed while the definition was fetched.
    if (desiredOf(this.#loop.cluster.desired?.vms ?? {}, desired.record.vm) !== desired) return "try-again";
    if (this.#ownRecord(desired)?.definition !== ownDefinition) return "try-again";
    const change = this.#changeFor(desired);
    if (change === null) return "not-needed";
    this.#loop.toHost({ kind: "define", after: change.after, record: { ...change.record, ...derived } });
    return this.#ownRecord(desired)?.applied === desired.serial ? "applied" : "try-again";
  }

  #ownRecord({ record: { vm } }: DesiredVm): VmRecord | null {
    return this.#loop.host.vms[vm]?.record ?? null;
  }

  get #haveAllReported(): boolean {
    const { nodes, reports } = this.#loop.cluster;
    return nodes.every((node) => reports[node] !== undefined);
  }

  #changeFor(desired: DesiredVm) {
    const { node, nodes, isMaster } = this.#loop.cluster;
    const stored = this.#loop.inventory.ofVm(desired.record.vm, "record");
    // A confirmed entry is newer than all host records only if a disk lost them, or if the owner has not reported yet.
    if (desired.isConfirmed && stored?.node !== node && !this.#haveAllReported) return null;
    return recordChange(stored, desired, { node, nodes, isMaster });
  }
}
