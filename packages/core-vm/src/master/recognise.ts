import {
  comparePlacements,
  compareViews,
  type InstanceReport,
  isAdoptedProcess,
  type NodeId,
  type PlacementName,
  type VmId,
} from "@quorate/contracts";
import { isDesiredRead, waitsForDesired } from "./start-blockers/records.ts";
import { isHostAwaited, waitForHost } from "./relocate-after.ts";
import type { VmEntry, RelocatorContext } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import {
  answered,
  instanceAt,
  isFenced,
  knownVms,
  needsNoMoreProof,
  newestRecord,
  recordAt,
  reportOf,
  soleHostOf,
} from "./queries.ts";
import { waitForHolders, waitForDiskHost, waitForReturn } from "./wait-reasons.ts";
import { FIRST_PLACEMENT, nameOf, samePlacement } from "../placement.ts";
import { sourceOfEndingMove, takeOverMove } from "./migration-takeover.ts";

/**
 * Determines the owner of every VM that is not yet in the master's table. An existing placement is retained where
 * possible.
 */
export function recognise(context: RelocatorContext): void {
  const { masterState } = context;
  for (const vm of knownVms(context)) {
    dropPredecessor(context, vm);
    const before = masterState.table[vm];
    // Once a forgotten VM has no owner, other VMs may write to its disks.
    if (before?.isForgotten === true) delete before.mayBeRecognised;
    if (before !== undefined && !context.nodes.some((node) => awaitsRecognition(context, before, node)))
      continue;
    const found = findOwner(context, vm);
    if (found === null) continue;
    if (before !== undefined && found.owner === null) {
      before.mayBeRecognised = false;
      continue;
    }
    const entry = entryOf(vm, found.owner, found.placement);
    if (found.owner === null && mayReturnWithInstance(context, vm)) entry.mayBeRecognised = true;
    masterState.table[vm] = entry;
    const where = found.owner === null ? "has no host" : `belongs to node ${found.owner}`;
    const message = `${vm} ${where}: ${found.why}.`;
    context.recordReason("VM_RECOGNISED", message, {
      vm,
      owner: found.owner,
      placement: nameOf(found.placement),
    });
    takeOverMove(context, entry);
  }
}

/**
 * Whether this host is back with an instance of a VM that no other host has taken meanwhile. This master has decided
 * nothing about that VM, so it looks for the owner again, as a master would that had only just been elected.
 */
export function awaitsRecognition(context: RelocatorContext, entry: VmEntry, node: NodeId): boolean {
  return entry.mayBeRecognised === true && hasIntactInstance(context, node, entry.vm);
}

function mayReturnWithInstance(context: RelocatorContext, vm: VmId): boolean {
  const newest = newestRecord(context, vm);
  if (newest === null || newest.record.wanted === "undefined" || answered(context, newest.node)) return false;
  return !context.nodes.some((node) => hasIntactInstance(context, node, vm));
}

function hasIntactInstance(context: RelocatorContext, node: NodeId, vm: VmId): boolean {
  const instance = instanceAt(context, node, vm);
  return instance?.placement != null && isIntact(context, node, instance);
}

/** Removes a forgotten VM from the table once a running domain has been adopted under its name (ADR 116). */
function dropPredecessor(context: RelocatorContext, vm: VmId): void {
  const [entry, record] = [context.masterState.table[vm], newestRecord(context, vm)?.record];
  if (entry === undefined || record === undefined) return;
  if (record.wanted === "undefined") entry.isForgotten = true;
  else if (isAdoptedProcess(record) && isOfSuccessor(entry, record.placement))
    delete context.masterState.table[vm];
  else if (entry.isForgotten === true) entry.isForgotten = false;
}

/** The entry has a later placement than the earlier VM's record if that VM was stopped before its last start. */
function isOfSuccessor(entry: VmEntry, placement: PlacementName): boolean {
  const order = comparePlacements(placement, entry.placement);
  return order > 0 || (order < 0 && entry.isForgotten === true && entry.state.owner === null);
}

export function entryOf(vm: VmId, owner: NodeId | null, placement: PlacementName): VmEntry {
  return {
    vm,
    state: owner === null ? { name: "unplaced", owner } : { name: "placed", owner },
    placement,
    staysBehind: false,
    moveBroken: false,
    refusedBy: [],
    moveFailure: null,
    drainPausedUntilUs: 0,
    givenAtUs: 0,
    notBeforeUs: 0,
    tries: [],
    failures: 0,
    retryAtUs: 0,
  };
}

function hasAnsweredInView(context: RelocatorContext, node: NodeId): boolean {
  const { quorumStatus } = context;
  const report = reportOf(context, node);
  return (
    report !== null &&
    quorumStatus.members.includes(node) &&
    compareViews(report.view, quorumStatus.view) === 0
  );
}

interface Found {
  owner: NodeId | null;
  placement: PlacementName;
  why: string;
}

function foundAt({ node, placement }: { node: NodeId; placement: PlacementName }, why: string): Found {
  return { owner: node, placement, why };
}

function findOwner(context: RelocatorContext, vm: VmId): Found | null {
  const { nodes } = context;
  const newest = newestRecord(context, vm);
  const known = newest?.record.placement ?? FIRST_PLACEMENT;
  const instances = nodes.flatMap((node) => {
    const instance = instanceAt(context, node, vm);
    return instance === null || instance.placement === null
      ? []
      : [{ node, instance, placement: instance.placement }];
  });
  // The gate of such an instance has been open since a master confirmed it, so no other host can have been given the VM.
  const intact = instances.filter(({ node, instance }) => isIntact(context, node, instance));
  const live = intact.find(({ node, instance, placement }) =>
    instance.runsOn === true
      ? comparePlacements(placement, known) >= 0
      : instance.confirmed && !isFenced(context, node),
  );
  if (live !== undefined) return foundAt(live, "it has been running there without interruption");
  const best = intact.sort((left, right) => comparePlacements(right.placement, left.placement))[0];
  const newer = best !== undefined && comparePlacements(best.placement, known) >= 0;
  // The host was never out of the view, since a removed host learns of its removal before it is readmitted. A host that
  // has not yet heard of its removal would report the same, so only the answer of a member of this very view counts.
  if (best !== undefined && newer && !best.instance.wasOut && hasAnsweredInView(context, best.node)) {
    return foundAt(best, "it was not assigned to another node");
  }
  // While its host was away, the VM may have been forgotten and its disks given to another VM.
  if (best?.instance.wasOut === true && !isDesiredRead(context) && waitsForDesired(context, vm)) return null;
  if (best !== undefined && newer && wasOnlyRemovedInThisTerm(context, best.node, best.instance)) {
    return foundAt(best, "no master has assigned it to another node since");
  }
  if (best !== undefined && newer && recordAt(context, best.node, vm)?.unprotected?.stage === "open") {
    return foundAt(best, "it has been running there without needing a lease");
  }
  if (best !== undefined && newer && soleHostOf(context, vm) === best.node)
    return foundAt(best, "its disk is there, and no other host has been given it");
  if (newest !== null && !answered(context, newest.node) && waitForReturn(context, newest)) return null;
  const open = nodes.filter(
    (node) => !answered(context, node) && !needsNoMoreProof(context, node, newest?.record ?? null),
  );
  const silent = open[0];
  if (silent !== undefined) {
    const wanted = newest?.record.wanted === "running";
    const hasLocalDisk = newest?.record.storage === "local" && open.includes(newest.node);
    if (wanted && hasLocalDisk && isFenced(context, newest.node)) waitForDiskHost(context, vm, newest.node);
    else if (wanted) waitForHolders(context, vm, open);
    return null;
  }
  const moved = movedInstance(context, vm);
  if (moved !== null) return moved;
  const source = sourceOfEndingMove(context, vm);
  if (source !== null) return foundAt(source, "its move from there is just ending");
  // An instance whose host was out may have been superseded by a placement that only a dead host knows of.
  const everybody = nodes.every((node) => answered(context, node));
  if (best !== undefined && newer && everybody) {
    return foundAt(best, "all nodes have reported, and none knows of a later placement");
  }
  if (newest !== null && waitsForMemory(context, newest, best !== undefined && newer)) return null;
  // Only the cluster's records may show that the VM runs on at a silent host. Without an owner it would be destroyed there.
  if (!everybody && !isDesiredRead(context)) {
    if (newest?.record.wanted === "running") waitsForDesired(context, vm);
    return null;
  }
  const placement = best !== undefined && newer ? best.placement : known;
  const why =
    best === undefined ? "no host reports that it runs" : "it may have been assigned to another host since";
  return { owner: null, placement, why };
}

/**
 * The host was a member when this term began, and had not been removed since its instance was last confirmed, because a
 * removed host learns of that before it is readmitted. So no earlier master can have given the VM away, whichever hosts
 * are dead now.
 */
function wasOnlyRemovedInThisTerm(
  context: RelocatorContext,
  node: NodeId,
  instance: InstanceReport,
): boolean {
  const { quorumStatus, masterState } = context;
  if (!masterState.isFirstOfTerm || instance.outInTerm !== masterState.term) return false;
  return quorumStatus.fences.some((fence) => fence.node === node && fence.removedInTerm === true);
}

/**
 * A VM that is entered without an owner loses its memory, because all its instances are destroyed. So it stays out of
 * the table while its host may return or, if that host is back with an instance, while all the hosts whose answers are
 * needed may return.
 */
function waitsForMemory(
  context: RelocatorContext,
  { node, record }: StoredRecord,
  hasInstance: boolean,
): boolean {
  if (record.released !== null) return false;
  const silent = (hasInstance ? context.nodes : [node]).filter((each) => !answered(context, each));
  const [first] = silent;
  if (first === undefined || !silent.every((each) => isHostAwaited(context, each, record))) return false;
  return waitForHost(context, first, record);
}

function isIntact(context: RelocatorContext, node: NodeId, instance: InstanceReport): boolean {
  switch (instance.state) {
    case "starting":
    case "running":
    case "paused":
    case "migrating":
      return true;
    case "incoming-complete": {
      // The previous master gave the VM to this host, which has stored the claim and is about to resume it.
      const record = recordAt(context, node, instance.vm);
      return (
        record !== null && record.released === null && samePlacement(record.placement, instance.placement)
      );
    }
    case "incoming":
    case "moved-out":
    case "ended":
      return false;
  }
}

/** Finds a live migration that was complete when the previous master was lost, as the source's stored record shows. */
function movedInstance(context: RelocatorContext, vm: VmId): Found | null {
  const { nodes } = context;
  const newest = newestRecord(context, vm);
  const target = newest?.record.released?.to ?? null;
  if (newest === null || target === null || recordAt(context, newest.node, vm) === null) return null;
  for (const node of nodes) {
    const instance = instanceAt(context, node, vm);
    if (instance?.state !== "incoming-complete" || !samePlacement(instance.placement, target)) continue;
    if (isFenced(context, node)) return null;
    return { owner: node, placement: target, why: `it was moved there from node ${newest.node}` };
  }
  return null;
}
