/**
 * The target of a live migration has no record until it is given the VM. Its placement is stored meanwhile, or the next
 * incarnation would take it for an unmanaged domain, and leave it there if the VM has been stopped or forgotten.
 */
import type { VmInventory } from "@quorate/contracts";
import type { SeenInstance } from "./operations.ts";
import type { VmHostState } from "./state.ts";
import { activeVms } from "./idle.ts";

export function arrivalsOf(state: VmHostState): NonNullable<VmInventory["arrivals"]> {
  return activeVms(state).flatMap(({ vm, instance, record, movedTo }) =>
    instance?.placement == null || record?.released === null || movedTo !== null
      ? []
      : { vm, placement: instance.placement },
  );
}

/**
 * Applies the first inspection. A migration cannot go on without the incarnation that has prepared its target. But one
 * that is complete may have ended its source, so the master decides about it.
 */
export function endEarlierArrivals(state: VmHostState, seen: readonly SeenInstance[]): void {
  for (const { vm } of state.savedArrivals) {
    const facts = state.vms[vm];
    if (facts?.instance == null) continue;
    const found = seen.find((each) => each.vm === vm && each.identity === undefined)?.state;
    if (found === "incoming-complete") continue;
    facts.instance = found === "incoming" ? { ...facts.instance, state: "ended" } : null;
  }
}
