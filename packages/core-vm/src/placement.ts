/** Predicates for placements and records. Their schemas and their order are in `contracts`. */
import { MOVE_HOLD_ID, type NodeId, type PlacementName, type VmRecord } from "@quorate/contracts";

export const FIRST_PLACEMENT: PlacementName = { term: 0, number: 0 };

type MaybePlacement = PlacementName | null | undefined;

/** A missing placement equals nothing, not even another missing one. */
export function samePlacement(left: MaybePlacement, right: MaybePlacement): boolean {
  return left != null && right != null && left.term === right.term && left.number === right.number;
}

export function nameOf(placement: PlacementName): string {
  return `${placement.term}.${placement.number}`;
}

/** Whether an expired lease alone fences the VM. That must hold for the running instance and for the next start. */
export function isGated({ gated, started }: VmRecord): boolean {
  return gated && started?.gated !== false;
}

/** Like `isGated`, but false too while the gates may be open without an end. */
export function isFencedByLease(record: VmRecord): boolean {
  return isGated(record) && record.unprotected === undefined;
}

/** Whether the running instance or the next start has a disk that is fenced by its storage. */
export function usesFencingStorage({ fencedByStorage, started }: VmRecord): boolean {
  return fencedByStorage === true || started?.fencedByStorage === true;
}

/** Describes an instance that is started from the record's definition. */
export function startedFrom({
  definition,
  gated,
  fencedByStorage,
}: VmRecord): NonNullable<VmRecord["started"]> {
  return { definition, gated, ...(fencedByStorage === true ? { fencedByStorage } : {}) };
}

/** Whether the VM is fenced by its host's watchdog: it is not gated, and its record has a watchdog guarantee. */
export function reliesOnWatchdog(record: VmRecord): boolean {
  return record.watchdogUs !== undefined && !isGated(record);
}

/** Combines two watchdog guarantees. The shorter timeout wins. */
export function shorterGuarantee(
  left: number | undefined,
  right: number | undefined,
): { watchdogUs?: number } {
  const watchdogUs = left === undefined || right === undefined ? (left ?? right) : Math.min(left, right);
  return watchdogUs === undefined ? {} : { watchdogUs };
}

/**
 * Whether the owner should have an instance under this placement. An instance serves either the guest or one hold, and
 * ends before another takes its place.
 */
export function wantsInstance(record: VmRecord, owner: NodeId, placement: PlacementName): boolean {
  const { wanted, hold } = record;
  if (runsHandedBack(record)) return samePlacement(record.placement, placement);
  const started = samePlacement(record.placement, placement) ? record.started : null;
  if (started != null && started.hold !== hold?.id) return started.hold === undefined && wanted === "running";
  return hold === undefined ? wanted === "running" : hold.node === owner && wanted === "stopped";
}

/** Whether the instance has no guest, and holds the disks of a stopped VM for their move. */
export function isHeldForMove(record: VmRecord | null | undefined): boolean {
  return record?.started?.hold === MOVE_HOLD_ID;
}

/** Whether `vm release` has given the VM back to libvirt, and the process that it had then may still exist. */
export function runsHandedBack(record: VmRecord | null | undefined): boolean {
  return record?.handedBack?.process != null && record.released === null;
}

/** Whether an operator has ordered Quorate to forget the VM, and its owner has released it with nothing left. */
export function isGivenUp({ wanted, released }: VmRecord): boolean {
  return wanted === "undefined" && released !== null && released.to === null;
}

/** A live migration would lose such a disk, or continue on another file of the same name. */
export function runsOnLocalDisk({ storage, started }: VmRecord): boolean {
  return storage === "local" || started?.hasLocalDisk === true;
}

/** The size of the VM's instance, which may have been added to since its start. */
export function runningSize(record: VmRecord): Pick<VmRecord, "memoryMib" | "vcpus"> {
  return record.started?.size ?? record;
}
