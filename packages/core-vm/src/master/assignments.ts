/** Sends an assignment to every host that has reported: on each change, repeatedly until it is acknowledged, and periodically. */
import {
  compareViews,
  isSameJson,
  type NodeId,
  type VmId,
  type VmOrder,
  type VmReport,
} from "@quorate/contracts";
import { repeatUs, wakeAt } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import { graceFieldFor } from "./lease-grace.ts";
import { ordersByHost } from "./orders.ts";
import { answered, instanceAt, isLeaving, storedProofsOf } from "./queries.ts";
import type { RelocatorContext, SentAssignment, SentPlacement } from "./state.ts";
import { markFieldFor } from "./unprotected-marks.ts";

/** Sends the assignments that the pass has changed. */
export function sendChangedAssignments(context: RelocatorContext): void {
  for (const [node, orders] of ordersByHost(context)) {
    const report = context.state.cluster.reports[node];
    // The first assignment has no orders unless the host has answered. Later ones do not wait for a new incarnation's
    // answer.
    const isFirst = context.masterState.lastSent[node] === undefined && !answered(context, node);
    if (report !== undefined)
      sendIfChanged(context, report, isFirst ? [] : allowedOrders(context, report, orders));
  }
}

/** A host gets no new instance until its stored proof is removed, because a later master would trust that proof. */
function allowedOrders(
  context: RelocatorContext,
  { node, incarnation }: VmReport,
  orders: VmOrder[],
): VmOrder[] {
  if (storedProofsOf(context.state)[node] === undefined) return orders;
  const lastSent = context.masterState.lastSent[node];
  return orders.filter((order) => {
    if (order.kind !== "run" && order.kind !== "incoming") return true;
    const given = lastSent?.incarnation === incarnation ? lastSent.given[order.vm] : undefined;
    if (given?.withdrawnBy === null && samePlacement(given.placement, order.placement)) return true;
    return samePlacement(instanceAt(context, node, order.vm)?.placement, order.placement);
  });
}

function sendIfChanged(context: RelocatorContext, report: VmReport, orders: VmOrder[]): void {
  const { masterState, quorumStatus, nowUs } = context;
  const { node, incarnation } = report;
  const { view } = quorumStatus;
  const clears = isLeaving(context, node) ? { clears: true } : {};
  const body = { ...clears, ...markFieldFor(context, node), ...graceFieldFor(context, node), orders };
  const isUnconfirmed = orders.some(
    ({ vm, kind }) => kind !== "destroy" && instanceAt(context, node, vm)?.confirmed === false,
  );
  const lastSent = masterState.lastSent[node];
  if (
    lastSent?.incarnation === incarnation &&
    compareViews(lastSent.view, view) === 0 &&
    isSameJson(lastSent.body, body)
  ) {
    masterState.lastSent[node] = { ...lastSent, isUnconfirmed };
    return;
  }
  // The first assignment only asks for a report. It carries `startNumber`, from which reports count as answers.
  if (lastSent !== undefined || orders.length > 0) masterState.counter += 1;
  const number =
    lastSent === undefined && orders.length === 0 ? masterState.startNumber : masterState.counter;
  const given = givenBy(lastSent, orders, number);
  send(context, node, { body, isUnconfirmed, number, incarnation, view, sentAtUs: nowUs, given }, false);
}

/** Repeats the assignments that are due. Its cost does not depend on the VMs, because it runs for every input. */
export function repeatAssignments(context: RelocatorContext): void {
  const { masterState, state, nowUs } = context;
  const { tokenUs } = state.config;
  const resendUs = Math.round(tokenUs / 5);
  const [soon, usual] = [{ piggybackUs: resendUs, timerUs: resendUs }, repeatUs(tokenUs)];
  for (const node of masterState.nodes) {
    const [lastSent, report] = [masterState.lastSent[node], state.cluster.reports[node]];
    if (lastSent === undefined || report === undefined) continue;
    const isAdopted = report.adopted.term === masterState.term && report.adopted.number >= lastSent.number;
    const { piggybackUs, timerUs } = isAdopted && !lastSent.isUnconfirmed ? usual : soon;
    const isDue = nowUs >= lastSent.sentAtUs + piggybackUs;
    wakeAt(context, (isDue ? nowUs : lastSent.sentAtUs) + timerUs);
    if (!isDue) continue;
    send(context, node, { ...lastSent, sentAtUs: nowUs }, isAdopted);
  }
}

function send(context: RelocatorContext, node: NodeId, sent: SentAssignment, hostHasBody: boolean): void {
  const { masterState, state, effects, nowUs } = context;
  masterState.lastSent[node] = sent;
  const { number, incarnation, view, body } = sent;
  const head = { term: masterState.term, view, number, from: state.config.node, to: node, incarnation };
  if (hostHasBody) return void effects.push({ kind: "statement-unchanged", assignment: head });
  const orders = body.orders.map((order) => {
    if (order.kind !== "run") return order;
    return { ...order, waitUs: Math.max(0, (masterState.table[order.vm]?.notBeforeUs ?? 0) - nowUs) };
  });
  effects.push({ kind: "statement", assignment: { ...head, ...body, orders } });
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
    const before = given[order.vm];
    const wasStopped =
      order.kind === "stop" ||
      (before?.wasStopped === true && samePlacement(before.placement, order.placement));
    given[order.vm] = { placement: order.placement, withdrawnBy: null, wasStopped };
  }
  return given;
}
