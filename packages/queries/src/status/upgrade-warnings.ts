/**
 * `quorate upgrade` stops when a new problem appears, and it is the older version's command that runs. Problems that
 * only this version detects are therefore reported as warnings until the upgrade is over.
 */
import type { ReceivedReason } from "@quorate/contracts";
import type { VmKnowledge } from "../vm/lines.ts";
import { VmStates } from "../vm/state.ts";

const NEW_CODES: ReadonlySet<string> = new Set([
  "copies_differ",
  "copies_not_compared",
  "disk_conflict",
  "disk_unprepared",
  "failover_ended",
  "group_broken",
  "host_lacks",
  "leftover_definition",
  "machine_keeps_ending",
  "guest_failed",
  "guest_not_stopped",
  "storage_low",
  "BRIDGE_FILTERED",
  "DISK_ENCRYPTION_FAILED",
]);

export function withUpgradeWarnings(
  found: ReceivedReason[],
  knowledge: VmKnowledge | null,
): { degraded: ReceivedReason[]; warnings?: ReceivedReason[] } {
  const warnings = found.filter(({ code }) => NEW_CODES.has(code));
  if (warnings.length === 0 || knowledge === null) return { degraded: found };
  const states = new VmStates(knowledge.own, knowledge.master);
  // Only current reports count, because a dead host's last report would claim an upgrade forever.
  const isUpgrading = knowledge.own.reports.some((each) => each.upgrading === true && states.isCurrent(each));
  return isUpgrading
    ? { degraded: found.filter((each) => !warnings.includes(each)), warnings }
    : { degraded: found };
}
