import {
  assertNever,
  type GrantMessage,
  type ReceivedReason,
  type ReportMessage,
  type StepResult,
} from "@quorate/contracts";
import { takeOutcome, emitForeignClaim } from "./apply.ts";
import { CLAIM_MEMORY_US, type FailoverConfig } from "./config.ts";
import { takeExtensions } from "./extensions.ts";
import { capLease, isUneventful, evaluateGrant, takeGrant, type Verdict } from "./grant.ts";
import { planAddresses } from "./plan-address.ts";
import { isServiceGone, planFiles } from "./plan-files.ts";
import { gateNow, isOpenFor, planGate } from "./plan-gate.ts";
import { planPower } from "./plan-power.ts";
import { areRoutesSettled, planRoutes } from "./plan-routes.ts";
import { planService } from "./plan-service.ts";
import { planPingTargets } from "./plan-ping-target.ts";
import { reportOf } from "./report.ts";
import {
  adoptConfig,
  areAddressesGone,
  copyState,
  type FailoverEffect,
  type FailoverState,
  isConfigured,
  emitEvent,
  FailoverContext,
} from "./state.ts";
import type { StepOutcome } from "./step.ts";
import { count, type Extension, isEmpty, sortedValues, wakeAt } from "@quorate/core-step";

export type FailoverInput =
  | { kind: "tick" }
  | { kind: "grant"; grant: GrantMessage }
  | { kind: "extended"; extensions: readonly Extension<string>[] }
  | { kind: "done"; id: number; outcome: StepOutcome }
  /** A hint that something may have changed. It triggers an inspection and is not trusted by itself. */
  | { kind: "changed"; what: "address"; address: string; change: "added" | "removed" }
  | { kind: "changed"; what: "link"; device: string }
  | { kind: "changed"; what: "service" | "routes" | "everything" }
  | { kind: "foreign-claim"; address: string; mac: string }
  /** The host was suspended (CLOCK_BOOTTIME advanced without CLOCK_MONOTONIC), which voids all earlier leases. */
  | { kind: "clock-jumped"; jumpUs: number }
  | { kind: "config"; config: FailoverConfig }
  /** Begins an orderly shutdown, during which no grant gives the master's role. See `isTakenDown`. */
  | { kind: "stop" };

/**
 * The core for the cluster address and the managed service. It applies one input, compares the required state with the
 * observed one, and orders the steps that are missing. It does not modify `before`.
 *
 * Guarantees (INV-1): the gate is opened only under a valid lease, with its tables in the kernel, and never after a
 * close with the same or a later grant name. On release, the gate is closed first.
 */
export function step(
  before: FailoverState,
  input: FailoverInput,
  nowUs: number,
): StepResult<FailoverState, FailoverEffect> {
  if (input.kind === "grant" && before.last !== null && isUneventful(before, input.grant, nowUs)) {
    const grant = capLease(input.grant, before.config.tokenUs);
    const { wakeAtUs } = before.last;
    return { state: { ...before, grant, refusedGrant: null }, effects: [], reasons: [], wakeAtUs };
  }
  const context = new FailoverContext(copyState(before), nowUs);
  take(context, input);
  const verdict = evaluateGrant(context.state, nowUs);
  noteRole(context, verdict);
  planFiles(context, verdict);
  planAddresses(context, verdict);
  planPingTargets(context);
  planGate(context, verdict);
  planRoutes(context, verdict);
  planService(context, verdict);
  planPower(context);
  if (verdict.kind === "hold") wakeAt(context, verdict.leaseEndUs + 1);
  if (verdict.kind === "pending") wakeAt(context, context.state.startedAtUs + context.state.config.tokenUs);
  const report = reportOf(context.state, verdict, nowUs);
  noteReported(context, report);
  const { state, wakeAtUs } = context;
  state.last = { report, wakeAtUs, piggybackAtUs: Math.min(context.piggybackAtUs, wakeAtUs) };
  return context.result();
}

/**
 * Whether nothing of a mastership remains: the gate is closed, and the addresses, routes, service and files are gone. While
 * automatic failover is off, the service and its files may remain.
 */
export function isTakenDown(state: FailoverState, nowUs: number): boolean {
  const isOfMastership = (key: string) => !key.startsWith("carrier:") && !key.startsWith("power:");
  if (Object.keys(state.operations).some(isOfMastership)) return false;
  if (gateNow(state, nowUs) !== "shut" || !areAddressesGone(state) || !areRoutesSettled(state)) return false;
  const verdict = evaluateGrant(state, nowUs);
  if (verdict.kind !== "release") return false;
  const files = [state.files.lock, state.files.marker];
  return !verdict.armed || (isServiceGone(state) && files.every(({ seen }) => seen?.kind === "absent"));
}

function take(context: FailoverContext, input: FailoverInput): void {
  const { state, nowUs } = context;
  switch (input.kind) {
    case "tick":
      return;
    case "grant":
      return takeGrant(context, input.grant);
    case "extended":
      return takeExtensions(context, input.extensions);
    case "done":
      return takeOutcome(context, input.id, input.outcome, evaluateGrant(state, nowUs));
    case "changed":
      return takeChange(context, input);
    case "foreign-claim":
      return takeForeignClaim(context, input.address, input.mac);
    case "clock-jumped": {
      state.voidUntilUs = nowUs;
      // After the jump it is unknown when the kernel will close the gate.
      state.gate.open = "unknown";
      state.gate.readBackFor = null;
      const message =
        "This host was suspended or paused. Another node may be master now, so the gate is closed at once.";
      context.recordReason("LEASE_VOID", message, { jumpMs: Math.round(input.jumpUs / 1000) });
      return;
    }
    case "stop":
      state.stopping = true;
      return;
    case "config":
      adoptConfig(state, input.config, nowUs);
      return;
    default:
      assertNever(input);
  }
}

function takeChange(context: FailoverContext, input: FailoverInput & { kind: "changed" }): void {
  const { state } = context;
  switch (input.what) {
    case "address": {
      const facts = state.addresses[input.address];
      // A change that matches the known state was most likely made by this process.
      const known = input.change === "added" ? "present" : "absent";
      if (facts !== undefined && facts.seen !== known) facts.stale = true;
      return;
    }
    case "link": {
      const facts = state.carriers[input.device];
      if (facts !== undefined) facts.stale = true;
      return;
    }
    case "service":
      state.service.stale = true;
      return;
    case "routes":
      state.routes.stale = true;
      return;
    case "everything":
      state.service.stale = true;
      state.gate.inspectedAtUs = null;
      for (const facts of Object.values(state.addresses)) facts.stale = true;
      for (const facts of Object.values(state.carriers)) facts.stale = true;
      state.files.lock.inspectedAtUs = null;
      state.files.marker.inspectedAtUs = null;
      return;
    default:
      assertNever(input);
  }
}

/**
 * Handles another computer's claim to the address by announcing it again, at most every T/4. Behind a closed gate
 * nothing is announced, but the claim is remembered: if the address is then removed from the interface, it is probed
 * for before it is added again.
 */
function takeForeignClaim(context: FailoverContext, address: string, mac: string): void {
  const { state, nowUs, timing } = context;
  const facts = state.addresses[address];
  if (facts === undefined || !isConfigured(state, address)) return;
  count(context, "foreign_claims");
  const known = facts.foreign;
  if (!isOpenFor(state, address, nowUs)) {
    if (facts.taken) facts.foreign = { mac, atUs: nowUs, onProbe: known?.onProbe ?? false };
    return;
  }
  const isNew = known === null || known.mac !== mac || nowUs - known.atUs > CLAIM_MEMORY_US;
  // Anybody on the network can claim the address from ever new MAC addresses.
  if (isNew && nowUs - (facts.claimReportedAtUs ?? -Infinity) > CLAIM_MEMORY_US) {
    facts.claimReportedAtUs = nowUs;
    const message = `${mac} claims ${address}, which this node holds. This node announces the address again.`;
    emitForeignClaim(context, address, mac, message);
  }
  facts.foreign = { mac, atUs: nowUs, onProbe: false };
  const announcing = facts.announce !== null && nowUs - facts.announce.fromUs < timing.tokenUs / 4;
  if (!announcing) facts.announce = { fromUs: nowUs, next: 0 };
}

/**
 * Tracks `state.claim`. A candidate that wins keeps the probe results of its candidacy; a new candidacy discards them.
 */
function trackCandidacy({ state, nowUs }: FailoverContext, verdict: Verdict): void {
  const term = state.grant?.term ?? 0;
  if (verdict.kind !== "hold" && !(verdict.kind === "release" && verdict.standing)) state.claim = null;
  else if (state.claim === null || (state.holding === null && state.claim.term !== term)) {
    state.claim = { term, sinceUs: nowUs, prepared: false };
    for (const facts of Object.values(state.addresses)) {
      facts.taken = false;
      facts.probedAtUs = null;
    }
  }
}

function noteRole(context: FailoverContext, verdict: Verdict): void {
  const { state } = context;
  const { holding } = state;
  trackCandidacy(context, verdict);
  if (verdict.kind === "hold") {
    if (holding === null) {
      state.holding = { term: verdict.term, relocated: false };
      // An address that got an answer during the candidacy is probed again at once.
      for (const facts of Object.values(state.addresses)) if (!facts.taken) facts.probedAtUs = null;
      context.recordReason("ROLE_TAKEN", state.grant?.reason.message ?? "", { term: verdict.term });
    } else {
      // The master may have raised its term. It is still the same mastership, so nothing is taken over again.
      holding.term = verdict.term;
    }
    return;
  }
  if (verdict.kind === "release" && holding !== null) {
    state.holding = null;
    for (const facts of Object.values(state.addresses)) facts.taken = false;
    const { code, message, facts } = verdict.reason;
    context.recordReason(code, `This node no longer acts as master. ${message}`, facts);
  }
}

/** Emits an event for each change of eligibility or problems since the last report. */
function noteReported(context: FailoverContext, report: ReportMessage): void {
  const { reported } = context.state;
  const { ok, code, message } = report.able;
  if (reported.able !== ok && code !== "STARTING") {
    const old = reported.able === null ? null : reported.able ? "able" : "unable";
    reported.able = ok;
    emitEvent(context, {
      name: "ability_changed",
      old,
      new: ok ? "able" : "unable",
      reason: { code, message },
    });
  }
  if (report.problems.length === 0 && isEmpty(reported.problems)) return;
  const found: Record<string, ReceivedReason> = {};
  for (const problem of report.problems) found[problem.code] ??= problem;
  for (const reason of sortedValues(found)) {
    if (reported.problems[reason.code] === undefined)
      emitEvent(context, { name: "problem_found", old: null, new: reason.code, reason });
  }
  for (const reason of sortedValues(reported.problems)) {
    if (found[reason.code] !== undefined) continue;
    const over = { ...reason, message: `No longer a problem: ${reason.message}` };
    emitEvent(context, { name: "problem_gone", old: reason.code, new: null, reason: over });
  }
  reported.problems = found;
}
