/**
 * A forgotten VM that is not gated may keep running while its host is silent. Only its record, which is found by name,
 * keeps another VM from starting on its disks, so that record must survive the reuse of the name (ADR 51).
 */
import type { NodeId, VmId } from "@quorate/contracts";
import { desiredOf, isDone, isOfPredecessor } from "./desired.ts";
import type { DesiredVms, StoredRecord } from "./cluster/cluster-vms.ts";
import { isFencedByLease } from "./placement.ts";

function mayRunUnfenced({ record }: StoredRecord): boolean {
  return record.released === null && !isFencedByLease(record);
}

/** Returns the managed VMs that have the UUID or a disk of this forgotten VM and wait for it to end. */
export function waitingSuccessors(forgotten: StoredRecord, desired: DesiredVms): VmId[] {
  if (!mayRunUnfenced(forgotten)) return [];
  return Object.values(desired).flatMap(({ record, replaces = [] }) =>
    record.wanted !== "undefined" && replaces.includes(forgotten.record.vm) ? [record.vm] : [],
  );
}

/**
 * Returns the hosts' records of VMs that may still write to their disks, although their names now belong to other VMs.
 */
export function shadowedRecords(ofHosts: Iterable<StoredRecord>, desired: DesiredVms): StoredRecord[] {
  return [...ofHosts].filter((stored) => {
    const entry = desiredOf(desired, stored.record.vm);
    return entry !== undefined && mayRunUnfenced(stored) && isOfPredecessor(stored.record, entry);
  });
}

/**
 * Returns the forgotten VMs that may still run because their host has not confirmed the command. Hosts that were
 * removed from the node list are left out, since they never confirm anything.
 */
export function forgottenVms(
  desired: DesiredVms,
  stored: ReadonlyMap<VmId, StoredRecord>,
  nodes: readonly NodeId[],
): { vm: VmId; node: NodeId }[] {
  return Object.entries(desired).flatMap(([vm, entry]) => {
    const own = stored.get(vm);
    if (entry.record.wanted !== "undefined" || own === undefined || isDone(own, entry)) return [];
    if (entry.record.handedBack !== undefined) return [];
    return own.record.released === null && nodes.includes(own.node) ? { vm, node: own.node } : [];
  });
}
