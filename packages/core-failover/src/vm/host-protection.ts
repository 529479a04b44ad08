import type { Issuer, VmId, VmRecord, VmAssignment } from "@quorate/contracts";
import {
  ENDLESS_US,
  isUnprotected,
  leaseVerdict,
  type VmFacts,
  type VmHostState,
  type VmTurn,
} from "./host-state.ts";
import { compareRecords, isPromised, samePlacement } from "./words.ts";
import { waitsUntil, wakeAt } from "../turn.ts";

/**
 * A machine that is to run on without a lease (ADR 46). Its gates lose their end only when every host has stored that no master
 * may start it elsewhere, and its record stops saying so only when they have an end again.
 */

/** Asked for, it is started nowhere else though it still needs its lease: that must not last. */
const UNPROTECT_LIMIT_US = 10_000_000;

/** What stands against leaving each of these unprotected now; those against which nothing does are left out. */
export function refusalsToUnprotect(
  state: VmHostState,
  vms: readonly VmId[],
  nowUs: number,
): Map<VmId, string> {
  const watched = Object.values(state.vms).find(
    ({ record }) => record?.released === null && isPromised(record),
  );
  const refusals = new Map<VmId, string>();
  for (const vm of vms) {
    const why = whyNot(state, vm, watched?.vm, nowUs);
    if (why !== null) refusals.set(vm, why);
  }
  return refusals;
}

function whyNot(state: VmHostState, vm: VmId, watched: VmId | undefined, nowUs: number): string | null {
  const facts = state.vms[vm];
  const record = facts?.record ?? null;
  if (facts === undefined || record === null || !runsHere(facts, record))
    return "it does not run on this host";
  if (record.unprotected?.stage === "ending") return "it is just being protected again";
  if (record.unprotected !== undefined) return null;
  if (watched !== undefined)
    return `${watched === vm ? "it" : watched} counts on this host's watchdog, which resets the host without a quorum`;
  if (state.leaving !== null) return "this host is being stopped";
  if (leaseVerdict(state, nowUs) !== "yes") return "this host has no quorum";
  const isSettled =
    state.orders[vm]?.order.kind === "run" && samePlacement(facts.confirmed, record.placement);
  return isSettled ? null : "it is being started, stopped or moved";
}

/** For many at once: a turn for each of hundreds would take longer than a lease. */
export interface ProtectionWish {
  vms: readonly VmId[];
  protected: boolean;
  by: Issuer | null;
}

export function takeProtectionWish(turn: VmTurn, { vms, protected: isWanted, by }: ProtectionWish): void {
  const { state, nowUs } = turn;
  const refused = isWanted ? null : refusalsToUnprotect(state, vms, nowUs);
  for (const vm of vms) {
    const facts = state.vms[vm];
    const record = facts?.record ?? null;
    if (facts === undefined || record === null || refused?.has(vm) === true) continue;
    const stage = record.unprotected?.stage;
    if (isWanted && stage !== undefined && stage !== "ending") {
      setStage(facts, "ending");
      turn.say("VM_PROTECT_ORDERED", `An operator ordered that ${vm} is protected again.`, { vm }, by);
    } else if (!isWanted && stage === undefined) {
      const revision = record.revision + 1;
      facts.record = { ...record, revision, unprotected: { revision, stage: "asked" } };
      facts.unprotectAtUs = nowUs;
      turn.say("VM_UNPROTECT_ORDERED", `An operator ordered that ${vm} runs on unprotected.`, { vm }, by);
    }
  }
}

/** Takes a machine to its next stage. */
export function planProtection(turn: VmTurn, facts: VmFacts): void {
  const { record, vm } = facts;
  if (record?.unprotected === undefined) return;
  const order = turn.state.orders[vm]?.order;
  const isRecalled = order !== undefined && order.kind !== "run" && order.kind !== "stop";
  if (isRecalled || !runsHere(facts, record)) setStage(facts, "ending");
  else if (record.unprotected.stage === "asked") planOpening(turn, facts, record.unprotected.revision);
  if (facts.record?.unprotected?.stage !== "ending" || facts.openUntilUs === ENDLESS_US) return;
  // A master who has long had this host fenced starts it at once: what passed until it was shut must have arrived.
  const settledUs = facts.quietSinceUs + turn.state.config.storageSettleUs;
  if (turn.nowUs < settledUs) return wakeAt(turn, settledUs);
  const { unprotected: _over, ...rest } = record;
  facts.record = { ...rest, revision: record.revision + 1 };
  const message = `${vm} is protected again: it needs its host's quorum, and is started elsewhere if that host fails.`;
  turn.say("VM_PROTECTED", message, { vm });
}

function planOpening(turn: VmTurn, facts: VmFacts, revision: number): void {
  const { state } = turn;
  const { vm, unprotectAtUs } = facts;
  const order = state.orders[vm]?.order;
  const isMarked =
    order?.kind === "run" &&
    order.marked === true &&
    order.record.unprotected?.revision === revision &&
    samePlacement(order.record.placement, facts.confirmed);
  if (isMarked) {
    setStage(facts, "open");
    const message = `${vm} is unprotected: it runs on without a quorum and without Quorate, and is not started elsewhere if its host fails.`;
    turn.say("VM_UNPROTECTED", message, { vm });
    return;
  }
  const endUs = unprotectAtUs === null ? 0 : unprotectAtUs + UNPROTECT_LIMIT_US;
  if (state.leaving !== null || !waitsUntil(turn, endUs)) setStage(facts, "ending");
}

function runsHere({ copy }: VmFacts, record: VmRecord): boolean {
  const isThere = copy?.state === "running" || copy?.state === "paused";
  return isThere && record.released === null && samePlacement(copy.placement, record.placement);
}

function setStage(facts: VmFacts, stage: "open" | "ending"): void {
  const { record } = facts;
  if (record?.unprotected === undefined || record.unprotected.stage === stage) return;
  facts.record = { ...record, unprotected: { ...record.unprotected, stage } };
}

/** Until this life knows which copies are here, only what it found open stays so: a boot has ended the machine. */
export function wantsEndless({ instancesSeenAtUs }: VmHostState, facts: VmFacts): boolean {
  return (
    isUnprotected(facts) && facts.storage !== "dirty" && (instancesSeenAtUs !== null || facts.open.storage)
  );
}

/** A master that has not heard of a mark says nothing of it, so only what is named changes. */
export function takeMarks(state: VmHostState, { marks }: VmAssignment): void {
  if (marks === undefined) return;
  const kept = new Map(state.marks.map((mark) => [mark.vm, mark]));
  for (const mark of marks.remove) {
    const own = kept.get(mark.vm);
    if (own !== undefined && compareRecords(own, mark) <= 0) kept.delete(mark.vm);
  }
  for (const mark of marks.add) {
    const own = kept.get(mark.vm);
    if (own === undefined || compareRecords(own, mark) < 0) kept.set(mark.vm, mark);
  }
  state.marks = [...kept.values()].sort((left, right) => (left.vm < right.vm ? -1 : 1));
}
