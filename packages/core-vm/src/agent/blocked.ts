/**
 * Steps that hang behind a closed gate. Some storage clients retry their requests until the gate opens again, and a start,
 * a pause, a resume or a live migration waits for those.
 */
import type { Reason } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { instanceKey, type VmStep } from "./operations.ts";
import type { VmFacts } from "./facts.ts";
import { factsFor, type VmContext, type VmHostState } from "./state.ts";
import { orderInterruption } from "./interrupt.ts";

/** A start is left to its timeout, because it may be installing firmware files. */
const KILLABLE: readonly VmStep["kind"][] = ["pause-instance", "migrate-instance", "receive-instance"];

export function hasStep({ operations }: VmHostState, { vm }: VmFacts): boolean {
  return operations[instanceKey(vm)] !== undefined;
}

/** Whether a step on the instance has been in flight behind the closed gate for a token. */
export function isBlockedByGate(context: VmContext, { vm, instance, quietSinceUs }: VmFacts): boolean {
  const { operations, config } = context.state;
  // A live migration outlives the incarnation that has begun it.
  const inherited = instance?.state === "migrating" ? { startedAtUs: instance.sinceUs } : undefined;
  const operation = operations[instanceKey(vm)] ?? inherited;
  if (operation === undefined) return false;
  return !waitsUntil(context, Math.max(operation.startedAtUs, quietSinceUs) + config.tokenUs);
}

export function killKey(vm: string): string {
  return `kill:${vm}`;
}

/** Destroys an instance whose gate will never open again, because only that ends its blocked step. */
export function killIfBlocked(context: VmContext, facts: VmFacts, reason: Reason): void {
  const { vm } = facts;
  const operation = context.state.operations[instanceKey(vm)];
  if (operation === undefined || !KILLABLE.includes(operation.step.kind)) return;
  // The kill is repeated, because the step may not have reached its storage yet when the last one ran.
  if (operation.overtaken && waitsUntil(context, (facts.killedAtUs ?? 0) + context.state.config.tokenUs))
    return;
  if (isBlockedByGate(context, facts))
    orderInterruption(context, killKey(vm), { kind: "destroy-instance", vm, reason });
}

/** Notes that the kill has completed. The instance's state still follows from the outcome of the blocked step. */
export function takeKilled({ state, nowUs }: VmContext, vm: string): void {
  factsFor(state, vm).killedAtUs = nowUs;
  const blocked = state.operations[instanceKey(vm)];
  if (blocked !== undefined) blocked.overtaken = true;
  state.instancesStale = true;
}
