import type { Generator } from "../generator.ts";
import { narrowDisks } from "./disks.ts";
import { narrowGates } from "./gates.ts";
import { narrowHealth } from "./health.ts";
import { narrowVms } from "./vms.ts";
import { narrowPromises } from "./promises.ts";
import { narrowQuiet } from "./quiet.ts";
import { narrowReach } from "./reachability.ts";
import { narrowConfigStore } from "./config-store.ts";
import { narrowRules } from "./rules.ts";
import { narrowViews } from "./views.ts";

/**
 * Generators that target single rules. Each caught a mutation that no other schedule did.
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
