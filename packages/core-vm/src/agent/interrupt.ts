import type { Reason } from "@quorate/contracts";
import { hasFailed, orderStep } from "@quorate/core-step";
import type { VmStep } from "./operations.ts";
import type { VmContext } from "./state.ts";

/** Orders a step that pauses or ends an instance, and logs its reason, though not again for a retry. Returns whether it was ordered. */
export function orderInterruption(
  context: VmContext,
  key: string,
  step: Extract<VmStep, { reason: Reason }>,
): boolean {
  if (!orderStep(context, key, step)) return false;
  const { code, message, facts } = step.reason;
  if (!hasFailed(context.state, key, step.kind))
    context.recordReason(code, message, { vm: step.vm, ...facts });
  return true;
}
