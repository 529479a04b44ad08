import type { Reason } from "@quorate/contracts";
import { hasFailed, orderStep } from "@quorate/core-step";
import type { VmStep } from "./operations.ts";
import type { VmContext } from "./state.ts";

/** Orders a step that pauses or ends an instance, and logs its reason, though not again for a retry. */
export function orderInterruption(
  context: VmContext,
  key: string,
  step: Extract<VmStep, { reason: Reason }>,
): void {
  if (!orderStep(context, key, step) || hasFailed(context.state, key, step.kind)) return;
  const { code, message, facts } = step.reason;
  context.recordReason(code, message, { vm: step.vm, ...facts });
}
