/** A guest's clock stops during a pause, and a time daemon that only slews would take days to catch up. */
import { orderStep, waitsUntil } from "@quorate/core-step";
import { hasStep } from "./blocked.ts";
import type { VmOperation } from "./operations.ts";
import type { VmFacts } from "./facts.ts";
import type { VmContext } from "./state.ts";

/** The agent may be given only whole seconds, so shorter pauses add up first. */
const SHORTEST_LAG_US = 1_000_000;
/** Many guests have no agent. That is worth reporting only if their time daemon cannot make up for the pause soon. */
const LONG_PAUSE_US = 10_000_000;
/** The lag of an instance that an earlier incarnation has paused. It counts as long. */
export const UNKNOWN_LAG_US = -1;
/** A guest that was paused for a disk error may be paused again at once. */
const SETTLE_US = 1_000_000;

/** Counts the pause that Quorate has just ended. Pauses add up until the clock is set. */
export function notePauseEnd({ nowUs }: VmContext, facts: VmFacts): void {
  if (facts.instance === null || facts.instance.state === "running") return;
  if (facts.clockLagUs === UNKNOWN_LAG_US) return;
  facts.clockLagUs = (facts.clockLagUs ?? 0) + nowUs - facts.instance.sinceUs;
}

export function planClock(context: VmContext, facts: VmFacts): void {
  const { vm, instance, clockLagUs, clockFailure } = facts;
  if (clockLagUs === undefined) return;
  if (instance === null) facts.clockLagUs = undefined;
  if (clockLagUs !== UNKNOWN_LAG_US && clockLagUs < SHORTEST_LAG_US) return;
  if (instance?.state !== "running" || hasStep(context.state, facts)) return;
  if (waitsUntil(context, instance.sinceUs + SETTLE_US)) return;
  // An agent cannot answer while QEMU has paused its guest, so an attempt that a pause has followed is repeated.
  if (clockFailure === undefined || instance.sinceUs > clockFailure.startedAtUs)
    orderStep(context, `clock:${vm}`, { kind: "set-clock", vm });
  else if (!waitsUntil(context, clockFailure.endedAtUs + SETTLE_US))
    report(context, facts, clockFailure.cause);
}

export function takeClock(
  context: VmContext,
  { step, startedAtUs }: VmOperation,
  cause: string | null,
): void {
  const facts = "vm" in step ? context.state.vms[step.vm] : undefined;
  if (facts === undefined) return;
  if (cause === null) report(context, facts, null);
  else facts.clockFailure = { cause, startedAtUs, endedAtUs: context.nowUs };
}

function report(context: VmContext, facts: VmFacts, failure: string | null): void {
  const { vm, clockLagUs } = facts;
  if (clockLagUs === undefined) return;
  const length = clockLagUs === UNKNOWN_LAG_US ? "unknown length" : `${Math.round(clockLagUs / 1e5) / 10} s`;
  facts.clockLagUs = undefined;
  facts.clockFailure = undefined;
  if (failure === null)
    return context.recordReason("VM_CLOCK_SET", `The clock of ${vm} was set after a pause of ${length}.`, {
      vm,
    });
  if (clockLagUs !== UNKNOWN_LAG_US && clockLagUs < LONG_PAUSE_US) return;
  const message = `The clock of ${vm} may be behind after a pause of ${length}, and could not be set: ${failure}.`;
  context.recordReason("VM_CLOCK_BEHIND", message, { vm });
}
