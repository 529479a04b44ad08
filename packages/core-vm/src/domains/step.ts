/** The core that keeps libvirt's domains in line with the managed VMs (ADR 88). */
import { isSameJson, type StepResult } from "@quorate/contracts";
import { completeOperation, orderStep, sortedValues, StepContext, waitsUntil } from "@quorate/core-step";
import { planComparisons, takeComparison } from "./comparisons.ts";
import { nextChange } from "./next-change.ts";
import { reasonOf, takeOutcome } from "./outcomes.ts";
import {
  type Domain,
  type DomainPhase,
  type DomainsContext,
  type DomainsEffect,
  type DomainsState,
  type DomainView,
  newDomain,
  RETRY_US,
} from "./state.ts";
import type { Comparison, DomainOutcome } from "./steps.ts";

/** Only what has changed is listed, and null removes an entry. */
export type Changes<Value> = Readonly<Record<string, Value | null>>;

export type DomainsInput =
  | { kind: "tick" }
  | { kind: "views"; domains: Changes<DomainView>; comparisons: Changes<Comparison> }
  /** A tool's start of the domain has failed. */
  | { kind: "start-refused"; uuid: string }
  | { kind: "done"; id: number; outcome: DomainOutcome };

/** Each change starts a virsh. With two, one domain that hangs does not hold up the others. */
const CHANGES_IN_FLIGHT = 2;

export function stepDomains(
  before: DomainsState,
  input: DomainsInput,
  nowUs: number,
): StepResult<DomainsState, DomainsEffect> {
  const { domains, comparisons, operations } = before;
  const copies = { domains: { ...domains }, comparisons: { ...comparisons }, operations: { ...operations } };
  const context: DomainsContext = new StepContext({ ...before, ...copies }, nowUs);
  if (input.kind === "views") takeViews(context, input);
  if (input.kind === "done") takeDone(context, input);
  if (input.kind === "start-refused") {
    const domain = markUnread(context, input.uuid);
    if (domain !== undefined) domain.isSuspect = true;
  }
  planDomains(context);
  planComparisons(context);
  return context.result();
}

/** Returns a copy that may be modified. */
function markUnread({ state }: DomainsContext, uuid: string): Domain | undefined {
  const domain = state.domains[uuid];
  return domain && (state.domains[uuid] = { ...domain, phase: "unread", needsRead: state.nextStepId });
}

function takeViews({ state }: DomainsContext, input: DomainsInput & { kind: "views" }): void {
  for (const [uuid, view] of Object.entries(input.domains)) {
    const known = state.domains[uuid];
    if (view === null) delete state.domains[uuid];
    else if (known?.view.vm !== view.vm) state.domains[uuid] = newDomain(view, state.nextStepId);
    else {
      const needsRead = isSameJson(view.goal, known.view.goal) ? known.needsRead : state.nextStepId;
      const wasUndefined = known.wasUndefined || view.listed?.persistent !== true;
      state.domains[uuid] = { ...known, view, needsRead, wasUndefined, phase: "unread" };
    }
  }
  for (const [key, step] of Object.entries(input.comparisons)) {
    if (step === null) delete state.comparisons[key];
    else state.comparisons[key] = { result: null, error: null, ...state.comparisons[key], step, dueAtUs: 0 };
  }
}

function takeDone(context: DomainsContext, { id, outcome }: DomainsInput & { kind: "done" }): void {
  const { state, nowUs } = context;
  const step = completeOperation(state, id)?.operation.step;
  if (step === undefined) return;
  if (step.kind === "read-list") {
    state.readFailure =
      outcome.kind === "failed" ? { error: outcome.error, retryAtUs: nowUs + RETRY_US } : null;
    if (outcome.kind !== "failed") state.lastRead = id;
    return;
  }
  if (!("vm" in step)) return takeComparison(context, step, outcome);
  const [reason, domain] = [reasonOf(step, outcome), markUnread(context, step.uuid)];
  if (reason !== null) context.reasons.push(reason);
  if (domain !== undefined) takeOutcome(context, domain, step, outcome);
}

function planDomains(context: DomainsContext): void {
  const { state } = context;
  let [isReadNeeded, isAnyQueued] = [false, false];
  for (const known of sortedValues(state.domains)) {
    if (known.phase === "settled" || known.phase === "busy") continue;
    const domain = (state.domains[known.view.uuid] = { ...known });
    domain.phase = planDomain(context, domain);
    isReadNeeded ||= domain.phase === "unread";
    isAnyQueued ||= domain.phase === "changing" && state.operations[domain.view.uuid] === undefined;
  }
  // A read costs as much as there are domains, so all changes that are due share the next one.
  if (isReadNeeded && !isAnyQueued && !waitsUntil(context, state.readFailure?.retryAtUs ?? 0))
    orderStep(context, "list", { kind: "read-list" });
}

function planDomain(context: DomainsContext, domain: Domain): DomainPhase {
  const { state, nowUs } = context;
  const { vm, uuid, goal } = domain.view;
  if (state.operations[uuid] !== undefined) return "changing";
  if (goal.kind !== "busy" && state.lastRead < domain.needsRead) return "unread";
  const change = nextChange(context, domain);
  if (change === "settled") Object.assign(domain, { failure: null, refusedAtUs: null, last: null });
  if (typeof change === "string") return change;
  if (waitsUntil(context, domain.failure?.retryAtUs ?? 0)) return "failed";
  const inFlight = Object.values(state.operations).filter(({ step }) => "vm" in step);
  if (inFlight.length >= CHANGES_IN_FLIGHT) return "changing";
  const text = JSON.stringify(change);
  if (domain.last?.text === text && waitsUntil(context, domain.last.atUs + RETRY_US)) return "waiting";
  domain.last = { text, atUs: nowUs };
  orderStep(context, uuid, { ...change, vm, uuid });
  return "changing";
}
