// Decides when each chosen check runs.
import type { Check } from "./table.ts";

/** `check` starts together with the first of `beside`, which run one after the other. The slot ends when all have. */
export type Slot = { readonly check: Check; readonly beside: readonly Check[] };

export type Schedule = {
  /** These run one after the other, at the same time as `duringSetup` and `shared`. */
  readonly background: readonly Check[];
  /** The set-up often waits for a mirror or a disk, so checks that do not depend on it run meanwhile. */
  readonly duringSetup: readonly Slot[];
  /** These follow the set-up. They often wait for a lease or a process, and the background uses that time. */
  readonly shared: readonly Slot[];
  /** These start when everything else has ended, because load could make them fail. */
  readonly alone: readonly Slot[];
};

export function scheduleOf(chosen: readonly Check[]): Schedule {
  const hasForeground = chosen.some(({ toleratesLoad }) => toleratesLoad);
  const background = chosen.filter(({ isBackground }) => hasForeground && isBackground);
  const slots = chosen
    .filter((check) => !background.includes(check) && !chosen.some(({ name }) => name === check.runsBeside))
    .map((check) => ({ check, beside: chosen.filter(({ runsBeside }) => runsBeside === check.name) }));
  const afterSetup = slots.filter(({ check }) => check.needs !== undefined);
  return {
    background,
    duringSetup: slots.filter((slot) => !afterSetup.includes(slot)),
    shared: afterSetup.filter(({ check }) => check.toleratesLoad),
    alone: afterSetup.filter(({ check }) => !check.toleratesLoad),
  };
}
