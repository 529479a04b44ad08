/** What the master must not start or resume because of the cluster's records (ADR 51). */
import { desiredOf, isOfPredecessor, lacksCommands } from "./desired.ts";
import { block, type RelocatorTurn } from "./relocator-state.ts";
import { hindrances, newestRecord } from "./survey.ts";
import { comparePlacements, isGivenUp } from "./words.ts";
import type { VmId, VmRecord } from "@quorate/contracts";
import { waitsUntil } from "../turn.ts";

/** Until then the master may lack a command that was acknowledged under its predecessor. */
export function isDesiredRead({ state, masterState }: RelocatorTurn): boolean {
  return state.desired === undefined || state.desired.term >= masterState.term;
}

/**
 * The record for an order, which says what commands it contains. Without `applied` a new placement would pass for the work
 * of an earlier version, and would outrank a command that the previous owner confirms while the new one is not heard.
 */
export function recordToOrder(turn: RelocatorTurn, vm: VmId): VmRecord | undefined {
  const { desired, reports } = turn.state;
  const record = newestRecord(turn, vm)?.record;
  if (record === undefined || record.applied !== undefined || desired === undefined) return record;
  const entry = desiredOf(desired.vms, vm);
  if (entry !== undefined) return { ...record, applied: lacksCommands(record, entry) ? 0 : entry.serial };
  // Beside an earlier version the records cannot be read, so there may be an entry whose commands are outdated.
  const isKnown = Object.values(reports).every(({ features }) => features?.includes("cluster-records"));
  return desired.term > 0 && isKnown ? { ...record, applied: 0 } : record;
}

/** Forgotten VMs that may still run somewhere, although this one has their UUID or their disks. */
function replacedBy(turn: RelocatorTurn, vm: VmId): VmId[] {
  const replaces = desiredOf(turn.state.desired?.vms ?? {}, vm)?.replaces ?? [];
  return replaces.filter((old) => {
    const record = newestRecord(turn, old)?.record;
    return record?.wanted === "undefined" && !isGivenUp(record);
  });
}

/** Whether a start has to wait: for the records to be read, or for the end of a VM that this one replaces. */
export function waitsForDesired(turn: RelocatorTurn, vm: VmId): boolean {
  if (!isDesiredRead(turn)) {
    // Reading takes milliseconds after every election, which is not worth a reason.
    if (waitsUntil(turn, turn.masterState.sinceUs + turn.state.config.tokenUs)) return true;
    const message = `${vm} waits: the master has not read the VM records from enough hosts yet, so it may lack a command.`;
    block(turn, vm, "VM_WAITS_FOR_RECORDS", message);
    return true;
  }
  for (const old of replacedBy(turn, vm)) {
    const [node] = hindrances(turn, old, newestRecord(turn, old)?.record ?? null);
    if (node === undefined) continue;
    const message = `${vm} waits: it has the UUID or a disk of ${old}, which may still run on node ${node}.`;
    block(turn, vm, "VM_WAITS_FOR_PREDECESSOR", message, node);
    return true;
  }
  return false;
}

/**
 * Takes a forgotten VM from its host once another VM has its name, UUID or disks. An instance that is left of it is then
 * destroyed. To be shut down it would have to be resumed, and would write to the other VM's disks.
 */
export function disownReplaced(turn: RelocatorTurn): void {
  const { state, masterState, known } = turn;
  const disown = (vm: VmId) => Object.assign(masterState.table[vm] ?? {}, { owner: null, moving: null });
  for (const [vm, desired] of Object.entries(state.desired?.vms ?? {})) {
    if (desired.replaces?.length) replacedBy(turn, vm).forEach(disown);
    if (desired.createdBy === 0) continue;
    const entry = masterState.table[vm];
    const record = entry?.owner == null ? undefined : known.at.get(entry.owner)?.records.get(vm);
    if (entry === undefined || record === undefined || !isOfPredecessor(record, desired)) continue;
    if (comparePlacements(entry.placement, record.placement) <= 0) disown(vm);
  }
}
