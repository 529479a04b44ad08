/** The cases in which the cluster's records keep the master from starting or resuming a VM (ADR 51). */
import { desiredOf, isOfPredecessor, lacksCommands } from "../../desired.ts";
import { block, type RelocatorContext } from "../state.ts";
import { possibleHolders, newestRecord } from "../queries.ts";
import { isGivenUp } from "../../placement.ts";
import { comparePlacements, type VmId, type VmRecord } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { dropOwner } from "../vm-state.ts";

/**
 * Whether the cluster's records have been read in this term. Until then the master may lack a command that its
 * predecessor acknowledged.
 */
export function isDesiredRead({ state, masterState }: RelocatorContext): boolean {
  return state.cluster.desired === undefined || state.cluster.desired.term >= masterState.term;
}

/**
 * Returns the record to send with an order, with `applied` set to the commands that it contains. Without `applied`, a
 * new placement would look like a record from before the cluster had records, and would outrank a command that the previous owner
 * confirms while the new owner is not heard.
 */
export function recordToOrder(context: RelocatorContext, vm: VmId): VmRecord | undefined {
  const { desired } = context.state.cluster;
  const record = newestRecord(context, vm)?.record;
  if (record === undefined || record.applied !== undefined || desired === undefined) return record;
  const entry = desiredOf(desired.vms, vm);
  if (entry !== undefined) {
    const lastDone = Math.max(0, ...Object.values(entry.setEarlierBy ?? {}));
    return { ...record, applied: lacksCommands(record, entry) ? lastDone : entry.serial };
  }
  // A missing entry means "no commands" only once the records have been read.
  return desired.term > 0 ? { ...record, applied: 0 } : record;
}

/** Returns the forgotten VMs whose UUID or disks this VM has, and which may still run somewhere. */
function replacedBy(context: RelocatorContext, vm: VmId): VmId[] {
  const replaces = desiredOf(context.state.cluster.desired?.vms ?? {}, vm)?.replaces ?? [];
  return replaces.filter((old) => {
    const record = newestRecord(context, old)?.record;
    return record?.wanted === "undefined" && !isGivenUp(record);
  });
}

/** Whether a start has to wait, either for the records to be read or for the end of a VM that this one replaces. */
export function waitsForDesired(context: RelocatorContext, vm: VmId): boolean {
  if (!isDesiredRead(context)) {
    // Every election is followed by a read of some milliseconds, so no reason is recorded during the first token.
    if (waitsUntil(context, context.masterState.sinceUs + context.state.config.tokenUs)) return true;
    const message = `${vm} waits: the master has not read the VM records from enough hosts yet, so it might miss a recent command.`;
    block(context, vm, "VM_WAITS_FOR_RECORDS", message);
    return true;
  }
  for (const old of replacedBy(context, vm)) {
    const [node] = possibleHolders(context, old, newestRecord(context, old)?.record ?? null);
    if (node === undefined) continue;
    const message = `${vm} waits: it has the UUID or a disk of ${old}, which may still run on node ${node}.`;
    block(context, vm, "VM_WAITS_FOR_PREDECESSOR", message, node);
    return true;
  }
  return false;
}

/**
 * Takes a forgotten VM from its owner once another VM has its name, UUID or disks. Any remaining instance is then
 * destroyed. A clean shutdown would require resuming it, and it would write to the other VM's disks.
 */
export function disownReplaced(context: RelocatorContext): void {
  const { state, masterState, known } = context;
  const disown = (vm: VmId) => {
    const entry = masterState.table[vm];
    if (entry !== undefined) dropOwner(context, entry);
  };
  for (const [vm, desired] of Object.entries(state.cluster.desired?.vms ?? {})) {
    if (desired.replaces?.length) replacedBy(context, vm).forEach(disown);
    if (desired.createdBy === 0) continue;
    const entry = masterState.table[vm];
    const record = entry?.state.owner == null ? undefined : known.at.get(entry.state.owner)?.records.get(vm);
    if (entry === undefined || record === undefined || !isOfPredecessor(record, desired)) continue;
    if (comparePlacements(entry.placement, record.placement) <= 0) disown(vm);
  }
}
