/** The master's part in a move with disks (ADR 117). */
import { MOVE_HOLD_ID, type NodeId, type VmOrder, type VmRecord } from "@quorate/contracts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { desiredOf } from "../desired.ts";
import { isHeldForMove, samePlacement } from "../placement.ts";
import { holdsNone, isRemoved, newestRecord, reportOf } from "./queries.ts";
import { block, type RelocatorContext, type VmEntry } from "./state.ts";
import type { Migration } from "./vm-state.ts";

/** The VM as the checks for its move are to see it: its disks bind it to no host, and it is never restarted. */
export function withDisksAlong({ node, record }: StoredRecord): StoredRecord {
  const started = record.started && { ...record.started, hasLocalDisk: false };
  return { node, record: { ...record, storage: "shared", move: "live", started } };
}

/**
 * Returns the record with a hold on its host for as long as the stopped VM is to be moved. A move that has failed after the
 * source's release gets one too, because only a claim takes the disks back. Like a start, that waits for the target's answer.
 */
export function withMoveHold(context: RelocatorContext, { vm, state }: VmEntry, record: VmRecord): VmRecord {
  const node = newestRecord(context, vm)?.node;
  const isAsked = context.masterState.moves[vm]?.disks?.isStopped === true;
  const hasReleasedDisks = record.released?.disks !== undefined;
  if (!isAsked && !hasReleasedDisks && !(state.name === "migrating" && isHeldForMove(record))) return record;
  if (node === undefined || record.wanted !== "stopped" || record.hold !== undefined) return record;
  return { ...record, hold: { id: MOVE_HOLD_ID, node } };
}

/** Whether a stopped VM's move must end for a later command. No guest would correct a definition with the source's paths. */
export function isOverruled(record: VmRecord, migration: Migration): boolean {
  const disks = migration.disks ?? record.released?.disks?.move;
  if (disks?.isStopped !== true && !isHeldForMove(record)) return false;
  const isRedefined = disks !== undefined && record.definition !== disks.definition.from;
  return isRedefined || record.wanted !== "stopped" || record.hold !== undefined;
}

/**
 * Whether the newest known record is that of a source which has handed the disks over, while the target may have claimed
 * them. No fence answers that. Only the target can, by having deleted its files.
 */
export function waitsForDiskTarget(context: RelocatorContext, { vm, released }: VmRecord): boolean {
  if (released?.disks === undefined) return false;
  const { from, to } = released.disks;
  if (isRemoved(context, to)) return false;
  if (holdsNone(context, to, vm) && reportOf(context, to)?.diskArrivals?.includes(vm) !== true) return false;
  const message = `${vm} was just moving to node ${to} with its disks, and may have run there, so it waits for that host. If that host is removed from the cluster, the VM starts from its older disks on node ${from}.`;
  block(context, vm, "VM_LOCAL_STORAGE", message, to);
  return true;
}

/** The order for a host whose record names the images that a VM has left there. It keeps that record until they are deleted. */
export function formerHostOrder(
  context: RelocatorContext,
  node: NodeId,
  { vm, released }: VmRecord,
): VmOrder | null {
  const committed = desiredOf(context.state.cluster.desired?.vms ?? {}, vm)?.record;
  const left = committed?.disksLeft?.find((each) => each.node === node);
  if (left === undefined || !samePlacement(left.to, released?.to)) return null;
  // `vm forget` promises to keep the disks, and a successor may be defined on those images.
  const holder = newestRecord(context, vm)?.node;
  if (committed?.wanted === "undefined" || holder === node) return null;
  // If the host of the current disks is lost, the older images are all that is left.
  if (holder === undefined || !context.quorumStatus.members.includes(holder)) return null;
  const owner = context.masterState.table[vm]?.state.owner ?? null;
  return { kind: "destroy", vm, owner, forget: false, disksLeftTo: left.to };
}
