// Decides when each chosen check runs.
import type { Check } from "./table.ts";

export type Schedule = {
  /** These run one after the other, at the same time as `duringSetup` and `shared`. */
  readonly background: readonly Check[];
  /** The set-up often waits for a mirror or a disk, so checks that do not depend on it run meanwhile. */
  readonly duringSetup: readonly Check[];
  /** These follow the set-up. They often wait for a lease or a process, and the background uses that time. */
  readonly shared: readonly Check[];
  /** These start when everything else has ended, because load could make them fail. */
  readonly alone: readonly Check[];
};

export function scheduleOf(chosen: readonly Check[]): Schedule {
  const hasForeground = chosen.some(({ toleratesLoad }) => toleratesLoad);
  const background = chosen.filter(({ isBackground }) => hasForeground && isBackground);
  const foreground = chosen.filter((check) => !background.includes(check));
  const afterSetup = foreground.filter(({ needs }) => needs !== undefined);
  return {
    background,
    duringSetup: foreground.filter((check) => !afterSetup.includes(check)),
    shared: afterSetup.filter(({ toleratesLoad }) => toleratesLoad),
    alone: afterSetup.filter(({ toleratesLoad }) => !toleratesLoad),
  };
}
