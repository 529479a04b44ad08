/**
 * A forgotten VM that no gate holds may run on while its host is silent. Only its record, found by its name, keeps another
 * VM from starting on its disks, so that record must not be lost when the name is used again (ADR 51).
 */
import type { NodeId, VmId } from "@quorate/contracts";
import { desiredOf, type DesiredVms, isDone, isOfPredecessor } from "./desired.ts";
import type { Kept } from "./relocator-state.ts";
import { isGated } from "./words.ts";

function mayRunUnfenced({ record }: Kept): boolean {
  return record.released === null && (!isGated(record) || record.unprotected !== undefined);
}

/** The managed VMs that have the UUID or a disk of this forgotten one, and wait for its end. */
export function waitingSuccessors(forgotten: Kept, desired: DesiredVms): VmId[] {
  if (!mayRunUnfenced(forgotten)) return [];
  return Object.values(desired).flatMap(({ record, replaces = [] }) =>
    record.wanted !== "undefined" && replaces.includes(forgotten.record.vm) ? [record.vm] : [],
  );
}

/** Those of the hosts' records whose names belong to other VMs by now, while they may still write to their own disks. */
export function shadowedRecords(ofHosts: Iterable<Kept>, desired: DesiredVms): Kept[] {
  return [...ofHosts].filter((kept) => {
    const entry = desiredOf(desired, kept.record.vm);
    return entry !== undefined && mayRunUnfenced(kept) && isOfPredecessor(kept.record, entry);
  });
}

/**
 * The forgotten VMs that may still run, because their host has not confirmed the command. A host that was removed never
 * confirms anything.
 */
export function forgottenVms(
  desired: DesiredVms,
  kept: ReadonlyMap<VmId, Kept>,
  nodes: readonly NodeId[],
): { vm: VmId; node: NodeId }[] {
  return Object.entries(desired).flatMap(([vm, entry]) => {
    const own = kept.get(vm);
    if (entry.record.wanted !== "undefined" || own === undefined || isDone(own, entry)) return [];
    return own.record.released === null && nodes.includes(own.node) ? { vm, node: own.node } : [];
  });
}
