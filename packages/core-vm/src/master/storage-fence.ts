/**
 * The master's part for VMs that are fenced by their storage (ADR 56): which hosts the storage must refuse before a start,
 * and when they may be refused. That cuts a host off for all of its VMs on that storage.
 */
import {
  type NodeId,
  runningDefinition,
  type StorageFence,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { runsHandedBack, samePlacement, usesFencingStorage } from "../placement.ts";
import { holdsNone, isFenced, isRemoved, newestRecord, recordAt } from "./queries.ts";
import { isHostAwaited } from "./relocate-after.ts";
import { block, type RelocatorContext } from "./state.ts";
import { unprotectedOn } from "./unprotected-marks.ts";
import { isAwaited } from "./wait-reasons.ts";

/** Returns the fence for a start of the VM at this moment. */
export function fenceFor(context: RelocatorContext, vm: VmId): StorageFence {
  const nodes = context.nodes.filter((node) => mayWriteTo(context, node, vm));
  const spared = context.nodes.filter((node) => !nodes.includes(node));
  const newest = newestRecord(context, vm);
  if (
    newest?.record.released === null &&
    isRemoved(context, newest.node) &&
    !context.nodes.includes(newest.node)
  )
    nodes.push(newest.node);
  return { nodes, spared, view: context.quorumStatus.view };
}

/** Whether a fenced host may have an instance of the VM, or of a VM whose disks may have been given to this one. */
function mayWriteTo(context: RelocatorContext, node: NodeId, vm: VmId): boolean {
  if (!isFenced(context, node)) return false;
  return !holdsNone(context, node, vm) || lostHosts(context).withOutdated.has(node);
}

/** Whether the start must wait, because a host that it would cut off from the storage is still expected back. */
export function waitsToFence(context: RelocatorContext, record: VmRecord): boolean {
  if (record.fencedByStorage !== true) return false;
  const { vm } = record;
  const { awaited, unprotected } = lostHosts(context);
  for (const node of fenceFor(context, vm).nodes) {
    const kept = unprotected.get(node);
    if (kept !== undefined) {
      const message = `${vm} waits: its storage must first refuse node ${node}, and that would stop ${kept}, which is unprotected there. If that host is off, confirm it: quorate node confirm-off ${node}`;
      block(context, vm, "VM_NEEDS_HUMAN", message, node);
      return true;
    }
    const other = isHostAwaited(context, node, record) ? vm : awaited.get(node);
    if (other === undefined) continue;
    const whose = other === vm ? "its relocate_after has ended" : `${other} no longer waits for that host`;
    const message = `${vm} waits: its storage must first refuse node ${node}, which may still return. That is done when ${whose}.`;
    block(context, vm, "VM_WAITS_FOR_HOST", message, node);
    return true;
  }
  return false;
}

/** What the fenced hosts have of the VMs that are fenced by their storage. The maps name one such VM for each host. */
interface LostHosts {
  awaited: Map<NodeId, VmId>;
  unprotected: Map<NodeId, VmId>;
  /** The hosts for which `mayRunOutdated` holds. */
  withOutdated: Set<NodeId>;
}

/** Caches `lostHosts` for one call of the core, because every waiting VM needs it, and it takes a pass over all VMs. */
const lostByContext = new WeakMap<RelocatorContext, LostHosts>();

function lostHosts(context: RelocatorContext): LostHosts {
  const cached = lostByContext.get(context);
  if (cached !== undefined) return cached;
  const { known, masterState } = context;
  const outdated = context.nodes.filter((node) => isFenced(context, node) && mayRunOutdated(context, node));
  const lost: LostHosts = { awaited: new Map(), unprotected: new Map(), withOutdated: new Set(outdated) };
  for (const [vm, { node: holder, record }] of known.newest) {
    if (!usesFencingStorage(record) || runsHandedBack(record)) continue;
    const marked = unprotectedOn(context, vm);
    if (marked !== undefined && masterState.proofs[marked] === undefined) lost.unprotected.set(marked, vm);
    if (record.released !== null) continue;
    const node = masterState.table[vm]?.state.owner ?? holder;
    if (isHostAwaited(context, node, record) || isAwaited(context, { node, record }))
      lost.awaited.set(node, vm);
  }
  lostByContext.set(context, lost);
  return lost;
}

/**
 * Whether the host may have an instance whose disks no record claims any longer, because its VM was forgotten or redefined.
 * The host's own last report decides. After a failover the newest record describes the new instance, and its fence covered
 * only that instance's disks.
 */
function mayRunOutdated(context: RelocatorContext, node: NodeId): boolean {
  for (const own of context.known.at.get(node)?.records.values() ?? []) {
    const newest = newestRecord(context, own.vm)?.record ?? own;
    if (own.released !== null || !(usesFencingStorage(own) || usesFencingStorage(newest))) continue;
    // Its mark keeps other VMs off its disks.
    if (runsHandedBack(newest) && newest.unprotected !== undefined) continue;
    const running = runningDefinition(own);
    if (newest.wanted === "undefined" || running !== newest.definition) return true;
  }
  // Nobody knows the definition of an instance that was ordered, but never reported.
  return Object.entries(context.masterState.lastSent[node]?.given ?? {}).some(
    ([vm, { placement }]) =>
      !holdsNone(context, node, vm) && !samePlacement(recordAt(context, node, vm)?.placement, placement),
  );
}
