import {
  assertNever,
  type GrantMessage,
  type Reason,
  type ReportMessage,
  type Stepped,
} from "@quorate/contracts";
import { takeOutcome, tellForeignClaim } from "./apply.ts";
import { CLAIM_MEMORY_US, type FailoverConfig } from "./config.ts";
import { bounded, isUneventful, judge, takeGrant, type Verdict } from "./grant.ts";
import { planAddresses } from "./plan-address.ts";
import { isServiceGone, planFiles } from "./plan-files.ts";
import { gateNow, isOpenFor, planGate } from "./plan-gate.ts";
import { planPower } from "./plan-power.ts";
import { planService } from "./plan-service.ts";
import { planWitnesses } from "./plan-witness.ts";
import { reportOf } from "./report.ts";
import {
  adoptConfig,
  areAddressesGone,
  copyState,
  type FailoverEffect,
  type FailoverState,
  isConfigured,
  tell,
  Turn,
} from "./state.ts";
import type { StepOutcome } from "./step.ts";
import { count, isEmpty, sortedValues, wakeAt } from "./turn.ts";

export type FailoverInput =
  | { kind: "tick" }
  | { kind: "grant"; grant: GrantMessage }
  | { kind: "done"; id: number; outcome: StepOutcome }
  /** Something there may have changed: look again. Carries no truth. */
  | { kind: "changed"; what: "address"; address: string; change: "added" | "removed" }
  | { kind: "changed"; what: "link"; device: string }
  | { kind: "changed"; what: "service" | "everything" }
  | { kind: "foreign-claim"; address: string; mac: string }
  /** CLOCK_BOOTTIME ran on without CLOCK_MONOTONIC: no lease given so far means anything. */
  | { kind: "clock-jumped"; jumpUs: number }
  | { kind: "config"; config: FailoverConfig }
  /** End in good order: from now on no grant counts. See `isTakenDown`. */
  | { kind: "stop" };

/**
 * One turn of the actuator: takes what came, compares what must be with what is, orders what is missing.
 * The given state is not changed. Promises (INV-1): the gate is opened only with a lease that runs, with the
 * tables in the kernel and never after a close of the same or a later name; on the way down the gate is first.
 */
export function step(
  before: FailoverState,
  input: FailoverInput,
  nowUs: number,
): Stepped<FailoverState, FailoverEffect> {
  if (input.kind === "grant" && before.last !== null && isUneventful(before, input.grant, nowUs)) {
    const grant = bounded(input.grant, before.config.tokenUs);
    const { wakeAtUs } = before.last;
    return { state: { ...before, grant, refusedGrant: null }, effects: [], reasons: [], wakeAtUs };
  }
  const turn = new Turn(copyState(before), nowUs);
  take(turn, input);
  const verdict = judge(turn.state, nowUs);
  noteRole(turn, verdict);
  planFiles(turn, verdict);
  planAddresses(turn, verdict);
  planWitnesses(turn);
  planGate(turn, verdict);
  planService(turn, verdict);
  planPower(turn);
  if (verdict.kind === "hold") wakeAt(turn, verdict.leaseEndUs + 1);
  if (verdict.kind === "pending") wakeAt(turn, turn.state.startedAtUs + turn.state.config.tokenUs);
  const report = reportOf(turn.state, verdict, nowUs);
  noteReported(turn, report);
  const { state, wakeAtUs } = turn;
  state.last = { report, wakeAtUs, rideAtUs: Math.min(turn.rideAtUs, wakeAtUs) };
  return turn.result();
}

/**
 * Whether nothing of a mastership is left: gate shut, addresses, service and files gone. While automation is off
 * the service and its files stay as they are.
 */
export function isTakenDown(state: FailoverState, nowUs: number): boolean {
  const isOfMastership = (key: string) => !key.startsWith("carrier:") && !key.startsWith("power:");
  if (Object.keys(state.operations).some(isOfMastership)) return false;
  if (gateNow(state, nowUs) !== "shut" || !areAddressesGone(state)) return false;
  const verdict = judge(state, nowUs);
  if (verdict.kind !== "release") return false;
  const files = [state.files.lock, state.files.marker];
  return !verdict.armed || (isServiceGone(state) && files.every(({ seen }) => seen?.kind === "absent"));
}

function take(turn: Turn, input: FailoverInput): void {
  const { state, nowUs } = turn;
  switch (input.kind) {
    case "tick":
      return;
    case "grant":
      return takeGrant(turn, input.grant);
    case "done":
      return takeOutcome(turn, input.id, input.outcome, judge(state, nowUs));
    case "changed":
      return takeChange(turn, input);
    case "foreign-claim":
      return takeForeignClaim(turn, input.address, input.mac);
    case "clock-jumped": {
      state.voidUntilUs = nowUs;
      // How long the kernel itself believes the lease to run is not known any more.
      state.gate.open = "unknown";
      state.gate.readBackFor = null;
      const message =
        "This host stood still for a while (suspended or paused). Another node may be master now, so the gate is closed at once.";
      turn.say("LEASE_VOID", message, { jumpMs: Math.round(input.jumpUs / 1000) });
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

function takeChange(turn: Turn, input: FailoverInput & { kind: "changed" }): void {
  const { state } = turn;
  switch (input.what) {
    case "address": {
      const facts = state.addresses[input.address];
      // What is as we know it already was most likely our own doing.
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
 * Another machine says that the address is its own: say again whose it is, at most every T/4. Behind a shut gate there is
 * nothing to say, but it is remembered: should somebody take the address away, it is asked for before it is put back.
 */
function takeForeignClaim(turn: Turn, address: string, mac: string): void {
  const { state, nowUs, timing } = turn;
  const facts = state.addresses[address];
  if (facts === undefined || !isConfigured(state, address)) return;
  count(turn, "foreign_claims");
  const known = facts.foreign;
  if (!isOpenFor(state, address, nowUs)) {
    if (facts.taken) facts.foreign = { mac, atUs: nowUs, onProbe: known?.onProbe ?? false };
    return;
  }
  if (known === null || known.mac !== mac || nowUs - known.atUs > CLAIM_MEMORY_US) {
    const message = `${mac} claims ${address}, which this node holds. This node announces the address again.`;
    tellForeignClaim(turn, address, mac, message);
  }
  facts.foreign = { mac, atUs: nowUs, onProbe: false };
  const announcing = facts.announce !== null && nowUs - facts.announce.fromUs < timing.tokenUs / 4;
  if (!announcing) facts.announce = { fromUs: nowUs, next: 0 };
}

/** A mastership that was stood for goes on with what was found out meanwhile. */
function noteClaim({ state, nowUs }: Turn, verdict: Verdict): void {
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

function noteRole(turn: Turn, verdict: Verdict): void {
  const { state } = turn;
  const { holding } = state;
  noteClaim(turn, verdict);
  if (verdict.kind === "hold") {
    if (holding === null) {
      state.holding = { term: verdict.term, relocated: false };
      // Whoever answered while this node stood is asked again at once.
      for (const facts of Object.values(state.addresses)) if (!facts.taken) facts.probedAtUs = null;
      turn.say("ROLE_TAKEN", state.grant?.reason.message ?? "", { term: verdict.term });
    } else {
      // The same mastership under a higher term (the master lifted it): nothing moves.
      holding.term = verdict.term;
    }
    return;
  }
  if (verdict.kind === "release" && holding !== null) {
    state.holding = null;
    for (const facts of Object.values(state.addresses)) facts.taken = false;
    const { code, message, facts } = verdict.reason;
    turn.say(code, `This node no longer acts as master. ${message}`, facts);
  }
}

/** What is new in this report against the last one becomes an event. */
function noteReported(turn: Turn, report: ReportMessage): void {
  const { reported } = turn.state;
  const { ok, code, message } = report.able;
  if (reported.able !== ok && code !== "STARTING") {
    const old = reported.able === null ? null : reported.able ? "able" : "unable";
    reported.able = ok;
    tell(turn, { name: "ability_changed", old, new: ok ? "able" : "unable", reason: { code, message } });
  }
  if (report.problems.length === 0 && isEmpty(reported.problems)) return;
  const found: Record<string, Reason> = {};
  for (const problem of report.problems) found[problem.code] ??= problem;
  for (const reason of sortedValues(found)) {
    if (reported.problems[reason.code] === undefined)
      tell(turn, { name: "problem_found", old: null, new: reason.code, reason });
  }
  for (const reason of sortedValues(reported.problems)) {
    if (found[reason.code] !== undefined) continue;
    const over = { ...reason, message: `No longer a problem: ${reason.message}` };
    tell(turn, { name: "problem_gone", old: reason.code, new: null, reason: over });
  }
  reported.problems = found;
}
