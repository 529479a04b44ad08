import type { Generator } from "./generator.ts";
import { narrowDisks } from "./narrow-disks.ts";
import { narrowGates } from "./narrow-gates.ts";
import { narrowHealth } from "./narrow-health.ts";
import { narrowVms } from "./narrow-machines.ts";
import { narrowPromises } from "./narrow-promises.ts";
import { narrowQuiet } from "./narrow-quiet.ts";
import { narrowReach } from "./narrow-reach.ts";
import { narrowConfigStore } from "./narrow-register.ts";
import { narrowRules } from "./narrow-rules.ts";
import { narrowViews } from "./narrow-views.ts";

/**
 * Generators that target single rules. Each caught a mutation that no other schedule did (docs/evidence/mutations.md).
 */
export const narrow: readonly Generator[] = [
  ...narrowPromises,
  ...narrowViews,
  ...narrowGates,
  ...narrowRules,
  ...narrowQuiet,
  ...narrowConfigStore,
  ...narrowVms,
  ...narrowReach,
  ...narrowDisks,
  ...narrowHealth,
];
