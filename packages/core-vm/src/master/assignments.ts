import { compareViews, type NodeId, type VmId, type VmOrder } from "@quorate/contracts";
import { recordToOrder } from "./desired-holds.ts";
import { isShutdownHeld } from "./start-order.ts";
import { isMarkedEverywhere, marksFor } from "./unprotected-marks.ts";
import type { VmEntry, SentPlacement, RelocatorContext, SentAssignment } from "./state.ts";
import {
  answered,
  instanceAt,
  hasArrived,
  isLeaving,
  isSameInstance,
  isSpent,
  knownVms,
  newestRecord,
  recordAt,
} from "./queries.ts";
import { comparePlacements, isGivenUp, samePlacement } from "../placement.ts";
import { repeatUs, wakeAt } from "@quorate/core-step";
import type { Migration } from "./vm-state.ts";

/**
 * Sends an assignment to every host that has reported: on each change, repeatedly until it is acknowledged, and
 * periodically.
 */
export function planAssignments(context: RelocatorContext): void {
  for (const node of context.nodes) planAssignment(context, node);
}

function planAssignment(context: RelocatorContext, node: NodeId): void {
  const { masterState, quorumStatus, state, nowUs } = context;
  const report = state.reports[node];
  if (report === undefined) return;
  const orders = ordersFor(context, node);
  const key = JSON.stringify([
    isLeaving(context, node),
    marksFor(context, node),
    ...orders.map((order) => (order.kind === "run" ? { ...order, waitUs: 0 } : order)),
  ]);
  const lastSent = masterState.lastSent[node];
  const resendUs = Math.round(state.config.tokenUs / 5);
  const isNew =
    lastSent === undefined ||
    lastSent.key !== key ||
    lastSent.incarnation !== report.incarnation ||
    compareViews(lastSent.view, quorumStatus.view) !== 0;
  if (isNew) {
    // The first assignment only asks for a report. It carries `startNumber`, from which reports count as answers.
    if (lastSent !== undefined || orders.length > 0) masterState.counter += 1;
    const number =
      lastSent === undefined && orders.length === 0 ? masterState.startNumber : masterState.counter;
    const { incarnation } = report;
    const given = givenBy(lastSent, orders, number);
    const { view } = quorumStatus;
    wakeAt(context, nowUs + resendUs);
    return send(context, node, { key, number, incarnation, view, sentAtUs: nowUs, orders, given });
  }
  const unheard = report.adopted.term !== masterState.term || report.adopted.number < lastSent.number;
  const unconfirmed = orders.some((order) => {
    const instance = instanceAt(context, node, order.vm);
    return instance !== null && !instance.confirmed && order.kind !== "destroy";
  });
  const { piggybackUs, timerUs } =
    unheard || unconfirmed ? { piggybackUs: resendUs, timerUs: resendUs } : repeatUs(state.config.tokenUs);
  if (nowUs < lastSent.sentAtUs + piggybackUs) return wakeAt(context, lastSent.sentAtUs + timerUs);
  wakeAt(context, nowUs + timerUs);
  send(context, node, { ...lastSent, orders, sentAtUs: nowUs });
}

function send(context: RelocatorContext, node: NodeId, lastSent: SentAssignment): void {
  const { masterState, state, effects } = context;
  masterState.lastSent[node] = lastSent;
  const { number, incarnation, view, orders } = lastSent;
  const head = { term: masterState.term, view, number, from: state.config.node, to: node, incarnation };
  const clears = isLeaving(context, node) ? { clears: true } : {};
  effects.push({ kind: "statement", assignment: { ...head, ...clears, ...marksFor(context, node), orders } });
}

/**
 * Returns the placements that the host may act on. One counts until the host is known to have accepted an assignment
 * without it.
 */
function givenBy(
  lastSent: SentAssignment | undefined,
  orders: readonly VmOrder[],
  number: number,
): Record<VmId, SentPlacement> {
  const given: Record<VmId, SentPlacement> = {};
  for (const [vm, each] of Object.entries(lastSent?.given ?? {})) {
    given[vm] = { ...each, withdrawnBy: each.withdrawnBy ?? number };
  }
  for (const order of orders) {
    if (order.kind === "destroy") continue;
    given[order.vm] = { placement: order.placement, withdrawnBy: null };
  }
  return given;
}

function ordersFor(context: RelocatorContext, node: NodeId): VmOrder[] {
  // The first assignment has no orders unless the host has answered. Later ones do not wait for a new incarnation's
  // answer.
  if (context.masterState.lastSent[node] === undefined && !answered(context, node)) return [];
  return knownVms(context).flatMap((vm) => orderFor(context, node, vm) ?? []);
}

function orderFor(context: RelocatorContext, node: NodeId, vm: VmId): VmOrder | null {
  const entry = context.masterState.table[vm];
  if (entry === undefined) return null;
  if (entry.state.owner === node) return ownerOrder(context, node, entry);
  const { state } = entry;
  if (state.name === "migrating" && state.migration.to === node) {
    const record = recordToOrder(context, vm);
    if (record === undefined || state.migration.awaitsTarget === true) return null;
    return { kind: "incoming", vm, placement: state.migration.target, from: state.owner, record };
  }
  const { owner } = state;
  const instance = instanceAt(context, node, vm);
  // The VM is forgotten or stopped, so an instance that was started under its name outside Quorate is left alone,
  // behind closed gates.
  const isTheirs = instance?.placement === null && isLeftAlone(context, vm);
  if (instance !== null && !isTheirs) return { kind: "destroy", vm, owner, forget: false };
  const record = recordAt(context, node, vm);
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
  const record = recordToOrder(context, vm);
  if (record === undefined) return null;
  if (isSpent(context, node, vm, placement)) return null;
  // A stranded VM is destroyed like another host's, so gate, instance and connections are gone before the placement is
  // released.
  if (state.name === "stranded") return { kind: "destroy", vm, owner: state.restart.to, forget: false };
  const mark = entry.mark === undefined ? {} : { mark: entry.mark };
  if (state.name === "migrating" && maySend(context, vm, state.migration)) {
    const { to, target, bandwidthMibPerS } = state.migration;
    const limit = bandwidthMibPerS === undefined ? {} : { bandwidthMibPerS };
    return { kind: "migrate", vm, placement, to, target, ...limit, ...mark };
  }
  const instance = instanceAt(context, node, vm);
  // A VM that has just migrated must be resumed before its guest can shut down. Until then it could only be destroyed.
  const isToWake = isSameInstance(instance, placement) && hasArrived(instance);
  const isToEnd =
    record.wanted !== "running" || state.name === "restarting" || state.name === "stopping-with-host";
  if (isToEnd && !isToWake && !isShutdownHeld(context, entry))
    return { kind: "stop", vm, placement, ...(state.name === "restarting" ? mark : {}) };
  const waitUs = Math.max(0, entry.notBeforeUs - context.nowUs);
  const stays = entry.staysBehind ? { stays: true } : {};
  const marked = state.name !== "migrating" && isMarkedEverywhere(context, vm) ? { marked: true } : {};
  const fence = entry.fence === undefined ? {} : { fence: entry.fence };
  return { kind: "run", vm, placement, record, waitUs, ...fence, ...stays, ...marked };
}

/** Whether the source may send the VM: the target is ready for it, or the migration began under an earlier master. */
function maySend(context: RelocatorContext, vm: VmId, migration: Migration): boolean {
  const target = instanceAt(context, migration.to, vm);
  const isReady = isSameInstance(target, migration.target) && (target.confirmed || hasArrived(target));
  return (isReady || migration.awaitsTarget === true) && !migration.cancelled;
}
