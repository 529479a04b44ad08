/** Derives each host's orders from the master's table. */
import { comparePlacements, type NodeId, type VmId, type VmOrder, type VmRecord } from "@quorate/contracts";
import { lastRunIn } from "../last-run.ts";
import { isGivenUp, samePlacement, wantsInstance } from "../placement.ts";
import { formerHostOrder, withMoveHold } from "./disk-moves.ts";
import { recordToOrder } from "./start-blockers/records.ts";
import { hasArrived, instanceAt, isSameInstance, isSpent, newestRecord, recordAt } from "./queries.ts";
import { entryNamed } from "./readiness.ts";
import { awaitsRecognition } from "./recognise.ts";
import { isShutdownHeld } from "./start-order.ts";
import type { RelocatorContext, VmEntry } from "./state.ts";
import { isMarkCommitted } from "./unprotected-marks.ts";
import { type Migration, migrationOf } from "./vm-state.ts";

/** Returns each host's orders, sorted by VM. A host gets none for a VM that it neither has, owns nor receives. */
export function ordersByHost(context: RelocatorContext): Map<NodeId, VmOrder[]> {
  const concerned = new Map<NodeId | null | undefined, Set<VmId>>();
  for (const [node, { instances, records }] of context.known.at)
    concerned.set(node, new Set([...instances.keys(), ...records.keys()]));
  for (const { vm, state } of Object.values(context.masterState.table)) {
    concerned.get(state.owner)?.add(vm);
    concerned.get(migrationOf(state)?.to)?.add(vm);
  }
  const ordersFor = (node: NodeId) =>
    [...(concerned.get(node) ?? [])].sort().flatMap((vm) => orderFor(context, node, vm) ?? []);
  return new Map(context.nodes.map((node) => [node, ordersFor(node)]));
}

function orderFor(context: RelocatorContext, node: NodeId, vm: VmId): VmOrder | null {
  const entry = entryNamed(context, vm);
  if (entry === undefined) return null;
  if (entry.state.owner === node) return ownerOrder(context, node, entry);
  const { state } = entry;
  if (state.name === "migrating" && state.migration.to === node) {
    const record = recordToOrder(context, vm);
    if (record === undefined || state.migration.awaitsTarget === true) return null;
    const { target, disks } = state.migration;
    return { kind: "incoming", vm, placement: target, from: state.owner, record, ...(disks && { disks }) };
  }
  if (awaitsRecognition(context, entry, node)) return null;
  const { owner } = state;
  const instance = instanceAt(context, node, vm);
  // The VM is forgotten or stopped, so an instance that was started under its name outside Quorate is left alone,
  // behind closed gates.
  const isTheirs = instance?.placement === null && isLeftAlone(context, vm);
  if (instance !== null && !isTheirs) return { kind: "destroy", vm, owner, forget: false };
  const record = recordAt(context, node, vm);
  if (record?.released?.disks !== undefined) return formerHostOrder(context, node, record);
  const outdated = record !== null && comparePlacements(record.placement, entry.placement) < 0;
  if (outdated && owner !== null && samePlacement(recordAt(context, owner, vm)?.placement, entry.placement)) {
    return { kind: "destroy", vm, owner, forget: true };
  }
  return null;
}

function isLeftAlone(context: RelocatorContext, vm: VmId): boolean {
  const record = newestRecord(context, vm)?.record;
  if (record === undefined) return false;
  return isGivenUp(record) || (record.wanted === "stopped" && record.released !== null);
}

function ownerOrder(context: RelocatorContext, node: NodeId, entry: VmEntry): VmOrder | null {
  const { vm, placement, state } = entry;
  const stored = recordToOrder(context, vm);
  if (stored === undefined) return null;
  const record = withMoveHold(context, entry, stored);
  if (isSpent(context, node, vm, placement)) return null;
  // A stranded VM is destroyed like another host's, so gate, instance and connections are gone before the placement is
  // released.
  if (state.name === "stranded") return { kind: "destroy", vm, owner: state.restart.to, forget: false };
  const mark = entry.mark === undefined ? {} : { mark: entry.mark };
  if (state.name === "migrating" && maySend(context, vm, state.migration)) {
    const { to, target, bandwidthMibPerS, disks } = state.migration;
    const limit = bandwidthMibPerS === undefined ? {} : { bandwidthMibPerS };
    return { kind: "migrate", vm, placement, to, target, ...limit, ...(disks && { disks }), ...mark };
  }
  const instance = instanceAt(context, node, vm);
  // A VM that has just migrated must be resumed before its guest can shut down. Until then it could only be destroyed.
  const isToWake = isSameInstance(instance, placement) && hasArrived(instance);
  const isToEnd =
    !wantsInstance(record, node, placement) ||
    state.name === "restarting" ||
    state.name === "stopping-with-host";
  if (isToEnd && !isToWake && !isShutdownHeld(context, entry)) {
    if (state.name !== "restarting") return { kind: "stop", vm, placement };
    return { kind: "stop", vm, placement, ...mark, ...(state.restart.hasFailed && { hasFailed: true }) };
  }
  const stays = entry.staysBehind ? { stays: true } : {};
  const marked = state.name !== "migrating" && isMarkCommitted(context, vm) ? { marked: true } : {};
  const fence = entry.fence === undefined ? {} : { fence: entry.fence };
  const ordered = withLastRun(context, record);
  return { kind: "run", vm, placement, record: ordered, waitUs: 0, ...fence, ...stays, ...marked };
}

/** The claim replaces the record that shows where the VM last ran, and may never lead to a run. */
function withLastRun(context: RelocatorContext, record: VmRecord): VmRecord {
  const newest = newestRecord(context, record.vm);
  const isClaimed = samePlacement(record.placement, entryNamed(context, record.vm)?.placement);
  return newest === null || isClaimed ? record : { ...record, lastRun: lastRunIn(newest) };
}

/** Whether the source may send the VM: the target is ready for it, or the migration began under an earlier master. */
function maySend(context: RelocatorContext, vm: VmId, migration: Migration): boolean {
  return (isTargetReady(context, vm, migration) || migration.awaitsTarget === true) && !migration.cancelled;
}

export function isTargetReady(context: RelocatorContext, vm: VmId, migration: Migration): boolean {
  const target = instanceAt(context, migration.to, vm);
  return isSameInstance(target, migration.target) && (target.confirmed || hasArrived(target));
}
