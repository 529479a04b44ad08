/**
 * Stops a VM. Its guest is asked to shut down until it does. It is forced off only if somebody has asked for that, or if
 * its host must go down (ADR 104).
 */
import {
  FAILED_GUEST_GRACE_MS,
  type InstanceReport,
  type Issuer,
  issuedBy,
  type PlacementName,
  rulesOf,
  type VmId,
  type VmOrder,
} from "@quorate/contracts";
import { clearFailure, failureOf, noteFailure, orderStep, waitsUntil } from "@quorate/core-step";
import { runsHandedBack, samePlacement } from "../placement.ts";
import { waitsForBackup } from "./backups.ts";
import { type GuestStop, isHold, runsUnprotected, type VmFacts } from "./facts.ts";
import { shutdownGraceOf, HOST_STOP_GRACE_US, hostDeadlineUs, mayBeLeftRunning } from "./host-stop.ts";
import { orderInterruption } from "./interrupt.ts";
import { cancelMigration } from "./migration.ts";
import { instanceKey, shutdownKey, type VmOutcome } from "./operations.ts";
import { retire } from "./retire.ts";
import type { VmContext } from "./state.ts";
import { resume } from "./suspend.ts";

/** A guest that is still booting ignores the power button, so the request is repeated. */
const ASK_AGAIN_US = 5_000_000;
const ASK_OVERDUE_AGAIN_US = 60_000_000;
/** The command repeats its request, so one that has been interrupted forces nothing off later. */
const FORCE_REQUEST_TTL_US = 5_000_000;
/** A guest that powers off this long after its stop was withdrawn no longer does so because it was asked. */
const LATE_SHUTDOWN_US = 3_600_000_000;
/** How long a forced stop is reported, for the commands that wait for it. */
const FORCED_REPORT_US = 60_000_000;

export interface ForceRequest {
  readonly vm: VmId;
  readonly placement: PlacementName;
  readonly by?: Issuer | undefined;
}

export function takeForceRequest({ state, nowUs }: VmContext, { vm, placement, by }: ForceRequest): void {
  const facts = state.vms[vm];
  if (facts !== undefined) facts.force = { placement, by, untilUs: nowUs + FORCE_REQUEST_TTL_US };
}

function isForced({ nowUs }: VmContext, { force, instance }: VmFacts): boolean {
  return force !== undefined && nowUs < force.untilUs && samePlacement(force.placement, instance?.placement);
}

/** A forced stop waits neither for the VMs that shut down before this one, nor for the end of a live migration. */
export function orderIfForced(context: VmContext, facts: VmFacts, order: VmOrder): VmOrder {
  if (!isForced(context, facts) || (order.kind !== "run" && order.kind !== "migrate")) return order;
  const isStopped = facts.record?.wanted === "stopped" && facts.instance?.state !== "incoming-complete";
  return isStopped ? { kind: "stop", vm: order.vm, placement: order.placement } : order;
}

export function planStop(context: VmContext, facts: VmFacts, order: VmOrder & { kind: "stop" }): void {
  if (runsHandedBack(facts.record)) return;
  const state = facts.instance?.state;
  // A hold that is mounting its storage would hang behind a closed gate.
  if (state === "starting") return;
  if (state === "migrating") cancelMigration(context, facts);
  if (isHold(facts)) return retire(context, facts, "it only served a hold on the disks, which is over");
  if (state === "incoming" || state === "incoming-complete")
    return retire(context, facts, "it is to stop, and has not run since its live migration");
  if (state !== "running" && state !== "paused") return;
  if (facts.instance?.pausedBy !== undefined)
    return forceOff(context, facts, order, "its guest has panicked or hung, and so cannot shut down");
  if (isForced(context, facts))
    return forceOff(context, facts, order, "an operator asked for that (--force)", { by: facts.force?.by });
  if (facts.stop === undefined && state === "running" && waitsForBackup(context, facts, order)) return;
  // libvirt refuses to ask a paused guest, so its time begins when it runs, unless it may never do so.
  const mayWait = !keepsPausing(facts) && context.state.leaving === null;
  if (facts.stop === undefined && state === "paused" && mayWait) return resume(context, facts);
  const stop = facts.stop ?? beginStop(context, facts, order);
  if (state === "running" && !waitsUntil(context, stop.askAtUs))
    orderStep(context, shutdownKey(facts.vm), { kind: "shutdown-instance", vm: facts.vm });
  const limit = limitOf(context, facts, stop);
  if (limit !== null && !waitsUntil(context, limit.atUs)) {
    const seconds = Math.round((context.nowUs - stop.sinceUs) / 1_000_000);
    const why = `it has not shut down within ${seconds} s${limit.cause}`;
    if (!limit.isOfHost || !mayBeLeftRunning(context.state, facts))
      return forceOff(context, facts, order, why, { seconds });
    facts.stop = { ...stop, staysBehind: true };
  }
  if (state === "paused") resume(context, facts);
}

function keepsPausing({ relapses }: VmFacts): boolean {
  return relapses !== null && relapses.times >= 2 && relapses.isExpected !== true;
}

function beginStop(context: VmContext, facts: VmFacts, order: VmOrder & { kind: "stop" }): GuestStop {
  const { state, nowUs } = context;
  const { vm, record, health } = facts;
  // A master of 1.1.0 does not say why it restarts a VM.
  const restartsOnFailure =
    record?.wanted === "running" && rulesOf(state.config.rules, vm)?.onFailure === "restart";
  const hasFailed = order.hasFailed === true || (restartsOnFailure && health?.state === "failed");
  const stop = { placement: order.placement, sinceUs: nowUs, askAtUs: nowUs, hasFailed, wasAsked: false };
  facts.stop = stop;
  const limit = limitOf(context, facts, stop);
  const seconds = limit === null ? null : Math.max(0, Math.round((limit.atUs - nowUs) / 1_000_000));
  const time = seconds === null ? "is waited for until it does" : `has ${seconds} s for it`;
  const sign = facts.backup?.sign ?? null;
  const backup = sign === null ? "" : ` That ends its backup: ${sign}.`;
  const message = `${vm} was asked to shut down, and ${time}.${backup}`;
  context.recordReason("VM_SHUTTING_DOWN", message, { vm, ...(seconds !== null && { seconds }) });
  return stop;
}

/** Returns when the guest is forced off, or null if it never is. `cause` continues the sentence that says so. */
function limitOf(context: VmContext, facts: VmFacts, { sinceUs, hasFailed }: GuestStop) {
  const { state } = context;
  const graceUs = shutdownGraceOf(state, facts.vm);
  const own = isUnasked(context, facts)
    ? null
    : graceUs !== null
      ? { atUs: sinceUs + graceUs, cause: " (shutdown_grace)", isOfHost: false }
      : hasFailed
        ? { atUs: sinceUs + FAILED_GUEST_GRACE_MS * 1000, cause: " (on_failure: restart)", isOfHost: false }
        : null;
  const atUs = hostDeadlineUs(state, facts, sinceUs);
  if (atUs === null || (own !== null && own.atUs <= atUs)) return own;
  return { atUs, cause: ", and its host must stop", isOfHost: true };
}

/** `why` follows "because". */
function forceOff(
  context: VmContext,
  { vm }: VmFacts,
  { placement }: VmOrder & { kind: "stop" },
  why: string,
  { by, seconds = 0 }: { by?: Issuer | undefined; seconds?: number } = {},
): void {
  const { state, nowUs } = context;
  const message = `${vm} is being forced off, as if its power were cut, because ${why}.`;
  const reason = issuedBy({ code: "VM_ENDED_HARD" as const, message, facts: { seconds } }, by);
  if (!orderInterruption(context, instanceKey(vm), { kind: "destroy-instance", vm, reason })) return;
  const others = state.forcedOff.filter(({ stop }) => stop.vm !== vm);
  state.forcedOff = [...others, { stop: { vm, placement, message }, atUs: nowUs }];
}

/** Takes the answer to a request to shut down. The guest's end is noticed by an inspection. */
export function takeAsked(context: VmContext, facts: VmFacts, outcome: VmOutcome): void {
  const { state, nowUs } = context;
  const { vm, stop } = facts;
  state.instancesStale = true;
  if (stop === undefined) return;
  // A guest that is shutting down, or that disk errors pause, may well refuse.
  if (outcome.kind === "failed" && !stop.wasAsked && !keepsPausing(facts))
    return noteFailure(context, shutdownKey(vm), "shutdown-instance", outcome.error);
  // The guest's time begins when it has been asked.
  const sinceUs = isUnasked(context, facts) ? nowUs : stop.sinceUs;
  clearFailure(state, shutdownKey(vm), "shutdown-instance");
  const askAtUs = nowUs + (isOverdue(context, stop) ? ASK_OVERDUE_AGAIN_US : ASK_AGAIN_US);
  facts.stop = { ...stop, sinceUs, askAtUs, wasAsked: stop.wasAsked || outcome.kind !== "failed" };
}

/** Ends the stop, because the VM is to run after all. Its guest may have begun to shut down, and is then started again. */
export function withdrawStop(context: VmContext, facts: VmFacts): void {
  const { vm, stop, record } = facts;
  if (stop === undefined) return;
  facts.stop = undefined;
  facts.withdrawnAtUs = context.nowUs;
  if (record !== null) facts.record = { ...record, restartsAfter: stop.placement };
  const message = `${vm} is no longer asked to shut down. If its guest has begun to, it will be started again.`;
  context.recordReason("VM_STOP_WITHDRAWN", message, { vm });
}

/** Keeps what is known about a stop in step with the instance, the lease and the time. */
export function reviewStop(context: VmContext, facts: VmFacts): void {
  const { stop, instance, record } = facts;
  const isThere = instance !== null && instance.state !== "ended" && instance.state !== "moved-out";
  if (!isThere || runsHandedBack(record) || !samePlacement(instance.placement, stop?.placement))
    facts.stop = undefined;
  // A guest that is cut off from its disks cannot shut down, so its time begins again afterwards.
  else if (stop !== undefined && facts.confirmed === null && !runsUnprotected(facts))
    facts.stop = { ...stop, sinceUs: context.nowUs, askAtUs: context.nowUs };
  if (!isThere || record?.restartsAfter === undefined) return void (facts.withdrawnAtUs = undefined);
  facts.withdrawnAtUs ??= context.nowUs;
  if (facts.stop !== undefined || waitsUntil(context, facts.withdrawnAtUs + LATE_SHUTDOWN_US)) return;
  const { restartsAfter: _over, ...rest } = record;
  facts.record = { ...rest, revision: record.revision + 1 };
}

function isUnasked({ state }: VmContext, facts: VmFacts): boolean {
  return failureOf(state, shutdownKey(facts.vm), "shutdown-instance") !== undefined && !keepsPausing(facts);
}

export function forgetForcedStops(context: VmContext): void {
  const { state } = context;
  if (state.forcedOff.length > 0)
    state.forcedOff = state.forcedOff.filter(({ atUs }) => waitsUntil(context, atUs + FORCED_REPORT_US));
}

function isOverdue(context: VmContext, { sinceUs }: GuestStop): boolean {
  return !waitsUntil(context, sinceUs + HOST_STOP_GRACE_US);
}

export function stopReport(context: VmContext, facts: VmFacts): Pick<InstanceReport, "stopping"> {
  const { stop } = facts;
  if (stop === undefined) return {};
  if (limitOf(context, facts, stop) !== null) return { stopping: { hasLimit: true } };
  return { stopping: isOverdue(context, stop) ? { isOverdue: true } : {} };
}
