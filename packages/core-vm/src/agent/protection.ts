import {
  bindingOf,
  isLeftUnprotected,
  type Issuer,
  MARK_CAUSE_TEXTS,
  type MarkCause,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { isHold, isUnprotected, type VmFacts } from "./facts.ts";
import { ENDLESS_US, leaseVerdict, type VmHostState, type VmContext } from "./state.ts";
import { reliesOnWatchdog, runsHandedBack, samePlacement, usesFencingStorage } from "../placement.ts";
import { waitsUntil, wakeAt } from "@quorate/core-step";

/**
 * The host's side of the marks, with which VMs keep running without a lease (ADR 114). A VM's gates become endless only
 * after a quorum has stored its mark, which forbids starting it elsewhere. Its record keeps the mark until the gates
 * have an end again.
 */

/** How long an operator's mark stays `asked`. The VM then still needs its lease, but would not be restarted elsewhere. */
const UNPROTECT_LIMIT_US = 10_000_000;
/** A lease outlasts the host that takes the quorum away, so only a lease that has held for this many tokens shows a quorum. */
const STEADY_TOKENS = 10;

/** While there is one, the loss of the quorum resets this host, and so no VM on it can be made unprotected. */
export function vmsRelyingOnWatchdog(state: VmHostState): VmId[] {
  return Object.values(state.vms)
    .filter(({ record }) => record?.released === null && reliesOnWatchdog(record))
    .map(({ vm }) => vm);
}

/** Returns, for each of these VMs that cannot be made unprotected now, the reason why. */
export function refusalsToUnprotect(
  state: VmHostState,
  vms: readonly VmId[],
  nowUs: number,
): Map<VmId, string> {
  const [watched] = vmsRelyingOnWatchdog(state);
  const refusals = new Map<VmId, string>();
  for (const vm of vms) {
    const why = whyNot(state, vm, watched, nowUs);
    if (why !== null) refusals.set(vm, why);
  }
  return refusals;
}

function whyNot(state: VmHostState, vm: VmId, watched: VmId | undefined, nowUs: number): string | null {
  const facts = state.vms[vm];
  const record = facts?.record ?? null;
  if (facts === undefined || record === null || !runsHere(facts, record) || isHold(facts))
    return "it does not run on this host";
  if (record.unprotected?.stage === "ending") return "it is already being protected again";
  if (isLeftUnprotected(record)) return null;
  if (watched !== undefined)
    return `${watched === vm ? "it" : watched} relies on this host's watchdog, which resets the host if it loses quorum`;
  if (state.leaving !== null) return "this host is being stopped";
  if (leaseVerdict(state, nowUs) !== "yes") return "this host has no quorum";
  return isSettled(state, facts, record) ? null : "it is being started, stopped or moved";
}

function isSettled({ orders }: VmHostState, { vm, confirmed }: VmFacts, { placement }: VmRecord): boolean {
  return orders[vm]?.order.kind === "run" && samePlacement(confirmed, placement);
}

/** One request covers many VMs, because a call of the core for each of hundreds would take longer than a lease. */
export interface ProtectionRequest {
  vms: readonly VmId[];
  protected: boolean;
  by: Issuer | null;
}

export function takeProtectionRequest(
  context: VmContext,
  { vms, protected: isWanted, by }: ProtectionRequest,
): void {
  const { state, nowUs } = context;
  const refused = isWanted ? null : refusalsToUnprotect(state, vms, nowUs);
  for (const vm of vms) {
    const facts = state.vms[vm];
    const record = facts?.record ?? null;
    if (facts === undefined || record === null || refused?.has(vm) === true || runsHandedBack(record))
      continue;
    if (isWanted && isLeftUnprotected(record) && record.unprotected?.stage !== "ending") {
      setStage(facts, "ending");
      context.recordReason(
        "VM_PROTECT_ORDERED",
        `An operator requested that ${vm} be protected again.`,
        { vm },
        by,
      );
    } else if (!isWanted && !isLeftUnprotected(record)) {
      const revision = record.revision + 1;
      // A mark of Quorate's own becomes the operator's, so the gates stay as they are.
      const { cause: _own, ...mark } = record.unprotected ?? { revision, stage: "asked" };
      facts.record = { ...record, revision, unprotected: mark };
      facts.unprotectAtUs = nowUs;
      context.recordReason(
        "VM_UNPROTECT_ORDERED",
        `An operator requested that ${vm} run unprotected.`,
        { vm },
        by,
      );
    }
  }
}

/** Sets and ends the marks of Quorate's own, and advances every mark through the stages `asked`, `open` and `ending`. */
export function planProtection(context: VmContext, facts: VmFacts): void {
  forgetSoleHost(facts);
  const { record, vm } = facts;
  if (record === null) return;
  const mark = record.unprotected;
  if (mark === undefined) return askForMark(context, facts, record);
  const order = context.state.orders[vm]?.order;
  const isRecalled = order !== undefined && order.kind !== "run" && order.kind !== "stop";
  if (isRecalled || !runsHere(facts, record) || hasLostCause(context, facts, record))
    setStage(facts, "ending");
  else if (mark.stage === "asked") planOpening(context, facts, record, mark);
  if (facts.record?.unprotected?.stage !== "ending" || facts.openUntilUs === ENDLESS_US) return;
  // A master that fenced this host long ago would start the VM at once, so all that passed the gate must have arrived
  // first.
  const settledUs = facts.quietSinceUs + context.state.config.storageSettleUs;
  if (context.nowUs < settledUs) return wakeAt(context, settledUs);
  const { unprotected: _over, ...rest } = record;
  facts.record = { ...rest, revision: record.revision + 1 };
  if (runsHandedBack(record)) return;
  if (mark.cause === undefined) {
    const message =
      bindingOf(record, context.state.config.rules) === null
        ? `${vm} is protected again: it needs its host's quorum, and is started elsewhere if that host fails.`
        : `${vm} is no longer left unprotected. Only this host can start it.`;
    context.recordReason("VM_PROTECTED", message, { vm });
  } else if (runsHere(facts, record))
    context.recordReason("VM_MARK_ENDED", `${vm} needs its host's quorum again.`, { vm });
}

/** This happens in the step that changes the record, so no record is ever stored with both. */
function forgetSoleHost(facts: VmFacts): void {
  if (facts.record?.soleHost === undefined || facts.record.storage === "local") return;
  const { soleHost: _over, ...rest } = facts.record;
  facts.record = rest;
}

function causeFor({ assignment, config }: VmHostState, record: VmRecord): MarkCause | null {
  // The watchdog resets such a host without a quorum.
  if (assignment?.mayMark === undefined || reliesOnWatchdog(record)) return null;
  // The mark would keep the storage from refusing this host, and so stop the failover of its other VMs there.
  const binding = usesFencingStorage(record) ? null : bindingOf(record, config.rules);
  return binding ?? (assignment.mayMark === "all" ? "departure" : null);
}

function askForMark({ state }: VmContext, facts: VmFacts, record: VmRecord): void {
  const cause = causeFor(state, record);
  if (cause === null || state.leaving !== null || record.wanted !== "running" || isHold(facts)) return;
  if (!runsHere(facts, record) || !isSettled(state, facts, record)) return;
  const revision = record.revision + 1;
  facts.record = { ...record, revision, unprotected: { revision, stage: "asked", cause } };
}

/** An open mark ends only under a lease, because the VM would otherwise be cut off. */
function hasLostCause(context: VmContext, facts: VmFacts, record: VmRecord): boolean {
  const { state } = context;
  const { cause, stage } = record.unprotected ?? {};
  if (cause === undefined || cause === causeFor(state, record)) return false;
  if (stage !== "open") return true;
  if (!isSettled(state, facts, record)) return false;
  if (cause !== "departure") return true;
  const sinceUs = Math.max(state.departureAtUs ?? 0, state.withoutLeaseAtUs ?? 0, state.startedAtUs);
  return !waitsUntil(context, sinceUs + STEADY_TOKENS * state.config.tokenUs);
}

function planOpening(
  context: VmContext,
  facts: VmFacts,
  record: VmRecord,
  { revision, cause }: NonNullable<VmRecord["unprotected"]>,
): void {
  const { state } = context;
  const { vm, unprotectAtUs } = facts;
  const order = state.orders[vm]?.order;
  const isMarked =
    order?.kind === "run" &&
    order.marked === true &&
    order.record.unprotected?.revision === revision &&
    samePlacement(order.record.placement, facts.confirmed);
  if (!isMarked) {
    const endUs = unprotectAtUs === null ? 0 : unprotectAtUs + UNPROTECT_LIMIT_US;
    if (state.leaving !== null || (cause === undefined && !waitsUntil(context, endUs)))
      setStage(facts, "ending");
    return;
  }
  // The disk has been local since the record that was committed, because the mark would have ended otherwise.
  if (cause === "disk" && record.soleHost !== state.config.node)
    facts.record = { ...record, soleHost: state.config.node, revision: record.revision + 1 };
  setStage(facts, "open");
  if (cause === undefined) {
    const message = `${vm} is unprotected: it keeps running without a quorum and without Quorate, and is not started elsewhere if its host fails.`;
    return context.recordReason("VM_UNPROTECTED", message, { vm });
  }
  const message = `${vm} will run on without a quorum, because ${MARK_CAUSE_TEXTS[cause]}.`;
  context.recordReason("VM_MARKED", message, { vm, cause });
}

function runsHere({ instance }: VmFacts, record: VmRecord): boolean {
  const isThere = instance?.state === "running" || instance?.state === "paused";
  return isThere && record.released === null && samePlacement(instance.placement, record.placement);
}

function setStage(facts: VmFacts, stage: "open" | "ending"): void {
  const { record } = facts;
  if (record?.unprotected === undefined || record.unprotected.stage === stage) return;
  facts.record = { ...record, unprotected: { ...record.unprotected, stage } };
}

/**
 * Whether the VM's gate should be open without an end. Before the first inspection of the instances, that applies only
 * to a gate that was found open, because a reboot would have ended the VM.
 */
export function wantsEndless({ instancesSeenAtUs }: VmHostState, facts: VmFacts): boolean {
  return (
    isUnprotected(facts) && facts.storage !== "dirty" && (instancesSeenAtUs !== null || facts.open.storage)
  );
}
