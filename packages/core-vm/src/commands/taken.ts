/** What keeps a definition from using a name, a UUID, a MAC address or a disk. `vm define` and `vm rename` share it. */
import { isAsciiName, QuorateError, quotedForShell, type VmId } from "@quorate/contracts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { waitingSuccessors } from "../forgotten.ts";
import { runsHandedBack } from "../placement.ts";
import {
  basisIn,
  type CommandView,
  type HostVersions,
  isInView,
  isShuttingDown,
  needOfAllHosts,
  unmanagedHosts,
} from "./view.ts";

/** Another VM, compared with the new definition. */
export interface ComparedVm extends StoredRecord {
  /** No reachable host has its definition in a readable form. */
  readonly isUnknown: boolean;
  /** The refusal because of a UUID, MAC address or disk that both have. Of a forgotten VM, only the disks count. */
  readonly clash: QuorateError | null;
  /** The same, if the other VM were not forgotten. */
  readonly clashIfManaged: QuorateError | null;
}

export interface Comparisons {
  /** The VMs with which the definition may clash, without the VM itself. */
  readonly near: readonly ComparedVm[];
  /** The VMs that may still write to their disks, although their names now belong to other VMs. */
  readonly shadowed: readonly ComparedVm[];
}

/**
 * Refuses a new VM whose name, UUID, MAC address or disk is in use. Returns the forgotten VMs that it replaces. For a
 * rename, `renamed` is the VM's old name.
 */
export function refuseTaken(view: CommandView, vm: VmId, others: Comparisons, renamed?: VmId): VmId[] {
  refuseNewName(view, vm);
  refuseUnmanagedElsewhere(view, vm);
  const { current } = basisIn(view, vm);
  if (current !== undefined) refuseName(view, current, renamed);
  return refuseResources(view, others);
}

/** Returns why the cluster cannot have a VM of this name yet, or null. */
export function objectionToName(hosts: HostVersions, vm: VmId): QuorateError | null {
  return isAsciiName(vm) ? null : needOfAllHosts(hosts, "A new VM whose name is not ASCII");
}

export function refuseNewName(hosts: HostVersions, vm: VmId): void {
  const objection = objectionToName(hosts, vm);
  if (objection !== null) throw objection;
}

function refuseName(view: CommandView, current: StoredRecord, renamed: VmId | undefined): void {
  const { node, record } = current;
  const { vm } = record;
  if (record.wanted !== "undefined") {
    const hint = "Choose another name: quorate vm list";
    throw new QuorateError("MACHINE_EXISTS", `Quorate manages a VM ${vm} already.`, hint);
  }
  if (runsReleased(view, current)) throw releasedError(current);
  if (isShuttingDown(view, current)) {
    const message = `${vm} is being removed from node ${node}, which has not finished yet.`;
    throw new QuorateError("MACHINE_BUSY", message, "Try again in a moment.");
  }
  const successor = waitingSuccessors(current, view.desired).find((each) => each !== renamed);
  if (successor !== undefined) {
    const message = `The earlier VM ${vm} may still run on node ${node}, and ${successor} has its UUID or a disk of it.`;
    throw new QuorateError("MACHINE_BUSY", message, "Choose another name, or bring that host back first.");
  }
}

/** Throws QuorateError if another host runs an unmanaged VM under the name. */
export function refuseUnmanagedElsewhere(view: Pick<CommandView, "node" | "reports">, vm: VmId): void {
  const node = unmanagedHosts(view, vm).find((each) => each !== view.node);
  if (node === undefined) return;
  const message = `A VM with the name ${vm} already runs on node ${node}, and Quorate does not manage it.`;
  const hint = `A different VM needs its own name and UUID. To manage that one, run on node ${node}: quorate vm adopt ${quotedForShell(vm)}`;
  throw new QuorateError("MACHINE_EXISTS", message, hint);
}

/**
 * Refuses a clash with another VM, and returns the VMs to replace. A forgotten VM on an unreachable host gives up its
 * UUID and disks, because the master prevents the old and the new VM from running at the same time.
 */
export function refuseResources(view: CommandView, { near, shadowed }: Comparisons): VmId[] {
  const isAbandoned = (other: ComparedVm) =>
    other.record.wanted === "undefined" && !isInView(view, other.node) && !runsReleased(view, other);
  for (const other of near) if (other.clash !== null && !isAbandoned(other)) throw other.clash;
  for (const { clashIfManaged } of shadowed) if (clashIfManaged !== null) throw clashIfManaged;
  // If a VM's definition is unavailable, nothing proves that its disks differ, so it counts as a clash.
  const replaced = near.filter(
    (other) => isAbandoned(other) && (other.clashIfManaged !== null || other.isUnknown),
  );
  return replaced.map(({ record }) => record.vm);
}

/** A released VM runs on while its host is away, so a successor would have to destroy it. */
function runsReleased({ nodes }: CommandView, { node, record }: StoredRecord): boolean {
  return runsHandedBack(record) && nodes.includes(node);
}

/** Why a released VM that still has its process can be neither adopted nor defined. */
export function releasedError({ node, record: { vm } }: StoredRecord): QuorateError {
  const hint = `To manage it again: quorate vm release --undo ${quotedForShell(vm)}`;
  return new QuorateError("MACHINE_BUSY", `${vm} was released, and may still run on node ${node}.`, hint);
}
