/**
 * Steps that hang behind a closed gate. A pause and the end of a live migration wait until the guest's requests are done,
 * and some storage clients retry those until the gate opens again.
 */
import { orderStep, waitsUntil } from "@quorate/core-step";
import type { VmContext, VmFacts, VmHostState, VmStep } from "./state.ts";

export function waitsForGate({ kind }: VmStep): boolean {
  return kind === "pause-copy" || kind === "migrate-copy";
}

/** Whether such a step has been in flight behind the closed gate for a token. */
export function isBlockedByGate(context: VmContext, { vm, quietSinceUs }: VmFacts): boolean {
  const { operations, config } = context.state;
  const operation = operations[`copy:${vm}`];
  if (operation === undefined || !waitsForGate(operation.step)) return false;
  return !waitsUntil(context, Math.max(operation.startedAtUs, quietSinceUs) + config.tokenUs);
}

export function killKey(vm: string): string {
  return `kill:${vm}`;
}

/** Destroys an instance whose gate will never open again, because only that ends its blocked step. */
export function killIfBlocked(context: VmContext, facts: VmFacts): void {
  const { vm } = facts;
  if (context.state.operations[`copy:${vm}`]?.overtaken === false && isBlockedByGate(context, facts))
    orderStep(context, killKey(vm), { kind: "destroy-copy", vm });
}

/** Notes that the kill has completed. The instance's state still follows from the outcome of the blocked step. */
export function takeKilled(state: VmHostState, vm: string): void {
  const blocked = state.operations[`copy:${vm}`];
  if (blocked !== undefined) blocked.overtaken = true;
  state.instancesStale = true;
}
