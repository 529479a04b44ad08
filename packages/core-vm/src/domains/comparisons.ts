/** Repeats each comparison until it has a result for what it compares. */
import { isSameJson } from "@quorate/contracts";
import { orderStep, sortedValues, waitsUntil } from "@quorate/core-step";
import { type DomainsContext, RETRY_US } from "./state.ts";
import type { Comparison, DomainOutcome } from "./steps.ts";

const AFTER_FAILURE_US = 5_000_000;

export function comparisonKey(kind: Comparison["kind"], name: string): string {
  return `${kind}:${name}`;
}

/** One of each kind is in flight at a time, because parsing XML blocks the event loop, which also renews the leases. */
export function planComparisons(context: DomainsContext): void {
  for (const { step, dueAtUs } of sortedValues(context.state.comparisons))
    if (dueAtUs !== null && !waitsUntil(context, dueAtUs)) orderStep(context, step.kind, step);
}

/** After a failure the last result stays. */
export function takeComparison(context: DomainsContext, step: Comparison, outcome: DomainOutcome): void {
  const { state, nowUs } = context;
  const key = comparisonKey(step.kind, step.name);
  const known = state.comparisons[key];
  if (known === undefined) return;
  let { result, error } = known;
  let dueAtUs: number | null = nowUs + RETRY_US;
  if (outcome.kind === "compared") [result, error, dueAtUs] = [outcome, outcome.problem ?? null, null];
  if (outcome.kind === "failed") [error, dueAtUs] = [outcome.error, nowUs + AFTER_FAILURE_US];
  // A libvirt that does not answer is reported elsewhere.
  if (error !== null && error.code !== "HYPERVISOR_DOWN" && error.message !== known.error?.message)
    context.effects.push({
      kind: "warning",
      what: `libvirt's domain ${step.name} could not be examined`,
      error,
    });
  state.comparisons[key] = { ...known, result, error, ...(isSameJson(step, known.step) && { dueAtUs }) };
}
