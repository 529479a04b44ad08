import { compareRecords, type Issuer, type VmAssignment, type VmId, type VmRecord } from "@quorate/contracts";
import { isHold, isUnprotected, type VmFacts } from "./facts.ts";
import { ENDLESS_US, leaseVerdict, type VmHostState, type VmContext } from "./state.ts";
import { reliesOnWatchdog, runsHandedBack, samePlacement } from "../placement.ts";
import { waitsUntil, wakeAt } from "@quorate/core-step";

/**
 * The host's side of unprotected VMs, which keep running without a lease (ADR 46). A VM's gates become endless only
 * after every host has stored a mark that forbids starting it elsewhere. Its record stays marked as unprotected until
 * the gates have an end again.
 */

/** The time limit of the stage `asked`, in which the VM still needs its lease but would not be restarted elsewhere. */
const UNPROTECT_LIMIT_US = 10_000_000;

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
  if (record.unprotected !== undefined) return null;
  if (watched !== undefined)
    return `${watched === vm ? "it" : watched} relies on this host's watchdog, which resets the host if it loses quorum`;
  if (state.leaving !== null) return "this host is being stopped";
  if (leaseVerdict(state, nowUs) !== "yes") return "this host has no quorum";
  const isSettled =
    state.orders[vm]?.order.kind === "run" && samePlacement(facts.confirmed, record.placement);
  return isSettled ? null : "it is being started, stopped or moved";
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
    const stage = record.unprotected?.stage;
    if (isWanted && stage !== undefined && stage !== "ending") {
      setStage(facts, "ending");
      context.recordReason(
        "VM_PROTECT_ORDERED",
        `An operator requested that ${vm} be protected again.`,
        { vm },
        by,
      );
    } else if (!isWanted && stage === undefined) {
      const revision = record.revision + 1;
      facts.record = { ...record, revision, unprotected: { revision, stage: "asked" } };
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

/** Advances an unprotected VM through the stages `asked`, `open` and `ending`. */
export function planProtection(context: VmContext, facts: VmFacts): void {
  const { record, vm } = facts;
  if (record?.unprotected === undefined) return;
  const order = context.state.orders[vm]?.order;
  const isRecalled = order !== undefined && order.kind !== "run" && order.kind !== "stop";
  if (isRecalled || !runsHere(facts, record)) setStage(facts, "ending");
  else if (record.unprotected.stage === "asked") planOpening(context, facts, record.unprotected.revision);
  if (facts.record?.unprotected?.stage !== "ending" || facts.openUntilUs === ENDLESS_US) return;
  // A master that fenced this host long ago would start the VM at once, so all that passed the gate must have arrived
  // first.
  const settledUs = facts.quietSinceUs + context.state.config.storageSettleUs;
  if (context.nowUs < settledUs) return wakeAt(context, settledUs);
  const { unprotected: _over, ...rest } = record;
  facts.record = { ...rest, revision: record.revision + 1 };
  if (runsHandedBack(record)) return;
  const message = `${vm} is protected again: it needs its host's quorum, and is started elsewhere if that host fails.`;
  context.recordReason("VM_PROTECTED", message, { vm });
}

function planOpening(context: VmContext, facts: VmFacts, revision: number): void {
  const { state } = context;
  const { vm, unprotectAtUs } = facts;
  const order = state.orders[vm]?.order;
  const isMarked =
    order?.kind === "run" &&
    order.marked === true &&
    order.record.unprotected?.revision === revision &&
    samePlacement(order.record.placement, facts.confirmed);
  if (isMarked) {
    setStage(facts, "open");
    const message = `${vm} is unprotected: it keeps running without a quorum and without Quorate, and is not started elsewhere if its host fails.`;
    context.recordReason("VM_UNPROTECTED", message, { vm });
    return;
  }
  const endUs = unprotectAtUs === null ? 0 : unprotectAtUs + UNPROTECT_LIMIT_US;
  if (state.leaving !== null || !waitsUntil(context, endUs)) setStage(facts, "ending");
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

/** Changes only the marks that the assignment names, because a master may not have heard of all marks. */
export function takeMarks(state: VmHostState, { marks }: VmAssignment): void {
  if (marks === undefined) return;
  const byVm = new Map(state.marks.map((mark) => [mark.vm, mark]));
  for (const mark of marks.remove) {
    const own = byVm.get(mark.vm);
    if (own !== undefined && compareRecords(own, mark) <= 0) byVm.delete(mark.vm);
  }
  for (const mark of marks.add) {
    const own = byVm.get(mark.vm);
    if (own === undefined || compareRecords(own, mark) < 0) byVm.set(mark.vm, mark);
  }
  state.marks = [...byVm.values()].sort((left, right) => (left.vm < right.vm ? -1 : 1));
}
