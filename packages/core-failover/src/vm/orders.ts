import { compareViews, type NodeId, type VmId, type VmOrder } from "@quorate/contracts";
import { recordToOrder } from "./desired-holds.ts";
import { isMarkedEverywhere, marksFor } from "./marks.ts";
import type { Entry, Given, RelocatorTurn, Told } from "./relocator-state.ts";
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
} from "./survey.ts";
import { comparePlacements, isGivenUp, samePlacement } from "./words.ts";
import { repeatUs } from "../config.ts";
import { wakeAt } from "../turn.ts";

/**
 * Sends an assignment to every host that has reported: on each change, repeatedly until it is acknowledged, and
 * periodically.
 */
export function planAssignments(turn: RelocatorTurn): void {
  for (const node of turn.nodes) tell(turn, node);
}

function tell(turn: RelocatorTurn, node: NodeId): void {
  const { masterState, judgement, state, nowUs } = turn;
  const report = state.reports[node];
  if (report === undefined) return;
  const orders = ordersFor(turn, node);
  const key = JSON.stringify([
    isLeaving(turn, node),
    marksFor(turn, node),
    ...orders.map((order) => (order.kind === "run" ? { ...order, waitUs: 0 } : order)),
  ]);
  const told = masterState.told[node];
  const hurriedUs = Math.round(state.config.tokenUs / 5);
  const isNew =
    told === undefined ||
    told.key !== key ||
    told.incarnation !== report.incarnation ||
    compareViews(told.view, judgement.view) !== 0;
  if (isNew) {
    // The first assignment only asks for a report. It carries `startNumber`, from which reports count as answers.
    if (told !== undefined || orders.length > 0) masterState.counter += 1;
    const number = told === undefined && orders.length === 0 ? masterState.startNumber : masterState.counter;
    const { incarnation } = report;
    const given = givenBy(told, orders, number);
    const { view } = judgement;
    wakeAt(turn, nowUs + hurriedUs);
    return send(turn, node, { key, number, incarnation, view, sentAtUs: nowUs, orders, given });
  }
  const unheard = report.adopted.term !== masterState.term || report.adopted.number < told.number;
  const unconfirmed = orders.some((order) => {
    const copy = instanceAt(turn, node, order.vm);
    return copy !== null && !copy.confirmed && order.kind !== "destroy";
  });
  const { ridingUs, aloneUs } =
    unheard || unconfirmed ? { ridingUs: hurriedUs, aloneUs: hurriedUs } : repeatUs(state.config.tokenUs);
  if (nowUs < told.sentAtUs + ridingUs) return wakeAt(turn, told.sentAtUs + aloneUs);
  wakeAt(turn, nowUs + aloneUs);
  send(turn, node, { ...told, orders, sentAtUs: nowUs });
}

function send(turn: RelocatorTurn, node: NodeId, told: Told): void {
  const { masterState, state, effects } = turn;
  masterState.told[node] = told;
  const { number, incarnation, view, orders } = told;
  const head = { term: masterState.term, view, number, from: state.config.node, to: node, incarnation };
  const clears = isLeaving(turn, node) ? { clears: true } : {};
  effects.push({ kind: "statement", statement: { ...head, ...clears, ...marksFor(turn, node), orders } });
}

/**
 * Returns the placements that the host may act on. One counts until the host is known to have accepted an assignment
 * without it.
 */
function givenBy(told: Told | undefined, orders: readonly VmOrder[], number: number): Record<VmId, Given> {
  const given: Record<VmId, Given> = {};
  for (const [vm, each] of Object.entries(told?.given ?? {})) {
    given[vm] = { ...each, withdrawnBy: each.withdrawnBy ?? number };
  }
  for (const order of orders) {
    if (order.kind === "destroy") continue;
    given[order.vm] = { placement: order.placement, withdrawnBy: null };
  }
  return given;
}

function ordersFor(turn: RelocatorTurn, node: NodeId): VmOrder[] {
  // The first assignment has no orders unless the host has answered. Later ones do not wait for a new incarnation's
  // answer.
  if (turn.masterState.told[node] === undefined && !answered(turn, node)) return [];
  return knownVms(turn).flatMap((vm) => orderFor(turn, node, vm) ?? []);
}

function orderFor(turn: RelocatorTurn, node: NodeId, vm: VmId): VmOrder | null {
  const entry = turn.masterState.table[vm];
  if (entry === undefined) return null;
  if (entry.owner === node) return ownerOrder(turn, node, entry);
  const { moving } = entry;
  if (moving?.to === node) {
    const record = recordToOrder(turn, vm);
    if (record === undefined || entry.owner === null || moving.awaitsTarget === true) return null;
    return { kind: "incoming", vm, placement: moving.target, from: entry.owner, record };
  }
  const { owner } = entry;
  const copy = instanceAt(turn, node, vm);
  // The VM is forgotten or stopped, so an instance that was started under its name outside Quorate is left alone,
  // behind closed gates.
  const isTheirs = copy?.placement === null && isLeftAlone(turn, vm);
  if (copy !== null && !isTheirs) return { kind: "destroy", vm, owner, forget: false };
  const record = recordAt(turn, node, vm);
  const outdated = record !== null && comparePlacements(record.placement, entry.placement) < 0;
  if (outdated && owner !== null && samePlacement(recordAt(turn, owner, vm)?.placement, entry.placement)) {
    return { kind: "destroy", vm, owner, forget: true };
  }
  return null;
}

function isLeftAlone(turn: RelocatorTurn, vm: VmId): boolean {
  const record = newestRecord(turn, vm)?.record;
  if (record === undefined) return false;
  return isGivenUp(record) || (record.wanted === "stopped" && record.released !== null);
}

function ownerOrder(turn: RelocatorTurn, node: NodeId, entry: Entry): VmOrder | null {
  const { vm, placement, moving } = entry;
  const record = recordToOrder(turn, vm);
  if (record === undefined) return null;
  if (isSpent(turn, node, vm, placement)) return null;
  // A stranded VM is destroyed like another host's, so gate, instance and connections are gone before the placement is
  // released.
  if (entry.isStranded) return { kind: "destroy", vm, owner: entry.leavingFor, forget: false };
  const target = moving === null ? null : instanceAt(turn, moving.to, vm);
  const isReady = isSameInstance(target, moving?.target ?? null) && (target.confirmed || hasArrived(target));
  if (moving !== null && (isReady || moving.awaitsTarget === true) && !moving.calledOff) {
    const { to, bandwidthMibPerS } = moving;
    const limit = bandwidthMibPerS === undefined ? {} : { bandwidthMibPerS };
    return { kind: "migrate", vm, placement, to, target: moving.target, ...limit };
  }
  const copy = instanceAt(turn, node, vm);
  // A VM that has just migrated must be resumed before its guest can shut down. Until then it could only be destroyed.
  const isToWake = isSameInstance(copy, placement) && hasArrived(copy);
  if (!isToWake && (record.wanted !== "running" || entry.leavingFor !== null)) {
    return { kind: "stop", vm, placement };
  }
  const waitUs = Math.max(0, entry.notBeforeUs - turn.nowUs);
  const stays = entry.staysBehind ? { stays: true } : {};
  const marked = moving === null && isMarkedEverywhere(turn, vm) ? { marked: true } : {};
  return { kind: "run", vm, placement, record, waitUs, ...stays, ...marked };
}
