/**
 * `quorate upgrade` stops when something is degraded that was not before, and the command that runs is the older version's.
 * What only this version looks for is therefore a warning until the upgrade is over.
 */
import type { Reason } from "@quorate/contracts";
import type { KnownAround } from "./snapshot.ts";
import { VmStates } from "./vm-state.ts";

const NEW_CODES: ReadonlySet<string> = new Set([
  "group_broken",
  "host_lacks",
  "machine_keeps_ending",
  "BRIDGE_FILTERED",
]);

export function withUpgradeWarnings(
  found: Reason[],
  around: KnownAround | null,
): { degraded: Reason[]; warnings?: Reason[] } {
  const warnings = found.filter(({ code }) => NEW_CODES.has(code));
  if (warnings.length === 0 || around === null) return { degraded: found };
  const states = new VmStates(around.own, around.master);
  // The last report of a dead host would say so for ever.
  const isUpgrading = around.own.reports.some((each) => each.upgrading === true && states.isCurrent(each));
  return isUpgrading
    ? { degraded: found.filter((each) => !warnings.includes(each)), warnings }
    : { degraded: found };
}
