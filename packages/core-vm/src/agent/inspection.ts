/** Decides when the instances on this host are inspected. */
import { hasFailed, orderStep, sortedValues, wakeAt } from "@quorate/core-step";
import { isClaimed } from "./gates.ts";
import { INSPECT_KEY, inspectEveryUs, type VmContext, type VmHostState } from "./state.ts";

/** Orders an inspection of the instances at start-up, periodically, and whenever they may have changed. */
export function planInspection(context: VmContext): void {
  const { state, nowUs } = context;
  if (state.instancesSeenAtUs === null && areGatesFirst(state, nowUs))
    return wakeAt(context, state.startedAtUs + state.config.tokenUs);
  const inspectAtUs = (state.instancesSeenAtUs ?? 0) + inspectEveryUs(context.timing.tokenUs);
  if (state.instancesSeenAtUs !== null) wakeAt(context, inspectAtUs);
  if (state.instancesSeenAtUs === null || state.instancesStale || nowUs >= inspectAtUs) {
    const vms = sortedValues(state.vms).flatMap(({ vm, instance }) => (instance === null ? [] : vm));
    // The flag is cleared now and not with the outcome, because the outcome may miss a change during the inspection.
    if (orderStep(context, INSPECT_KEY, { kind: "inspect-instances", vms })) state.instancesStale = false;
  }
}

/**
 * Whether the first inspection must wait, for a token at most, until the gates that an earlier incarnation left open
 * are renewed. An inspection spawns processes, which on a busy host could use up the time that those gates have left.
 */
function areGatesFirst(state: VmHostState, nowUs: number): boolean {
  const { vms, gatesSeen, operations, startedAtUs, config } = state;
  if (nowUs >= startedAtUs + config.tokenUs || !Object.values(vms).some(isClaimed)) return false;
  return !gatesSeen || operations["gates"] !== undefined || hasFailed(state, "gates", "renew-gates");
}
