/** Notes in a VM's record when its images must be checked before a start, and what that has found (ADR 109). */
import type { DiskDoubt, VmRecord } from "@quorate/contracts";
import { samePlacement } from "../placement.ts";
import { isHold, isToBegin, type VmFacts } from "./facts.ts";
import type { VmHostState } from "./state.ts";

/** A host that has not released the VM may have failed before it reported a change of its disks. */
export function markOfClaim(facts: VmFacts, ordered: VmRecord): Pick<VmRecord, "mayBeStale"> {
  return facts.instance === null && ordered.released === null ? { mayBeStale: true } : {};
}

/** Returns the record for its release. An instance may have crashed or been fenced before this host had compared it. */
export function markedForRelease(state: VmHostState, facts: VmFacts, record: VmRecord): VmRecord {
  const { failure, movedTo, vm } = facts;
  const code =
    samePlacement(failure?.placement, record.placement) && failure?.move == null ? failure?.code : undefined;
  const hasStartFailed = code !== undefined && code !== "VM_ENDED" && code !== "VM_SHUT_DOWN";
  // Without a guest the images are as they were, and have perhaps not been examined.
  if (hasStartFailed || isToBegin(facts, record.placement) || isHold(facts)) return record;
  const isOrderly = movedTo !== null || code === "VM_SHUT_DOWN" || state.orders[vm]?.order.kind === "stop";
  const { mayBeStale: _before, ...rest } = record;
  return isOrderly && record.diskDoubts === undefined ? rest : { ...rest, mayBeStale: true };
}

/** `definition` is the one that the host has refused to start. */
export function noteDoubts(facts: VmFacts, definition: string, disks: DiskDoubt[]): void {
  const { record } = facts;
  if (record === null) return;
  facts.record = { ...record, diskDoubts: { definition, disks }, revision: record.revision + 1 };
}

/** The guest has started, so the images of its definition are the newest from now on. */
export function endDoubts(facts: VmFacts): void {
  if (facts.record === null) return;
  const { diskDoubts, chosenImages, ...record } = facts.record;
  if (diskDoubts !== undefined || chosenImages !== undefined)
    facts.record = { ...record, revision: record.revision + 1 };
}
