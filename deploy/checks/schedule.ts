// Decides when each chosen check runs.
import type { Check } from "./table.ts";

/** `check` starts together with the first of `beside`, which run one after the other. The slot ends when all have. */
export type Slot = { readonly check: Check; readonly beside: readonly Check[] };

export type Schedule = {
  /** The set-up often waits for a mirror or a disk, so checks that do not depend on it run meanwhile. */
  readonly duringSetup: readonly Slot[];
  readonly afterSetup: readonly Slot[];
};

export function scheduleOf(chosen: readonly Check[]): Schedule {
  const slots = chosen
    .filter(({ runsBeside }) => !chosen.some(({ name }) => name === runsBeside))
    .map((check) => ({ check, beside: chosen.filter(({ runsBeside }) => runsBeside === check.name) }));
  const needsSetup = ({ check, beside }: Slot) => [check, ...beside].some(({ needs }) => needs !== undefined);
  return { duringSetup: slots.filter((slot) => !needsSetup(slot)), afterSetup: slots.filter(needsSetup) };
}
