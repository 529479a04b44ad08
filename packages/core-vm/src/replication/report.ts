/** Describes this host's copies for the master, the other copies' hosts and people. */
import type { CopyReport, CopyState, DiskCopy } from "@quorate/contracts";
import { sortedValues } from "@quorate/core-step";
import { isInSync, isKnownCurrent, type OwnCopy, ownCopyOf, recordOf } from "./current.ts";
import { copyOn } from "./records.ts";
import { type CopyFacts, keyOf, type ReplicationState, type SeenCopy } from "./state.ts";

const IN_DOUBT =
  "Its disk may have lost writes from its cache. It is copied anew from the other copy once that is current.";

export function copyReports(state: ReplicationState): CopyReport[] {
  return sortedValues(state.copies).flatMap((facts) => copyReportOf(state, facts) ?? []);
}

export function copyReportOf(state: ReplicationState, facts: CopyFacts): CopyReport | null {
  const record = recordOf(facts);
  const own = record === null ? undefined : copyOn(record, state.config.node);
  if (own === undefined || !state.hasInspected || (record?.end === "ended" && facts.seen === null))
    return null;
  const copy = ownCopyOf(state, facts);
  const copyState = stateOf(facts, own, copy);
  const seen = copy?.seen;
  const failed = Object.entries(state.failedSteps).find(([name]) => name.startsWith(`${keyOf(facts.id)}/`));
  const isInDoubt = seen?.isSuspect === true && copyState === "unverified";
  const failure = failed?.[1].error.message ?? (isInDoubt ? IN_DOUBT : undefined);
  return {
    replication: facts.id,
    copy: own.id,
    state: copyState,
    isUsable: own.stage === "source" || (copy !== null && own.stage === "created" && isKnownCurrent(copy)),
    stamp: seen === undefined ? null : confirmableStamp(seen),
    isPrimary: seen?.isPrimary ?? false,
    connection: seen?.connection ?? "standalone",
    ...(facts.use === "incoming" ? { isReceiving: true } : {}),
    ...(seen?.allowsTwoPrimaries === true ? { allowsTwoPrimaries: true } : {}),
    ...(seen?.hasDifferences === true && isInSync(seen) ? { hasDifferences: true } : {}),
    ...(copyState === "resyncing" && seen?.percent !== undefined ? { percent: seen.percent } : {}),
    ...(failure === undefined ? {} : { failure }),
  };
}

/**
 * The other host confirms the stamp that is reported. After a quick reboot it may still see the old connection, so a
 * disk that DRBD has not yet compared reports none.
 */
function confirmableStamp({ stamp, disk, isSuspect }: SeenCopy): string | null {
  return isSuspect || disk === "consistent" ? null : stamp;
}

function stateOf({ use, freshness }: CopyFacts, own: DiskCopy, copy: OwnCopy | null): CopyState {
  if (use === "switching") return "switching";
  if (own.stage !== "created")
    return use === "direct" && own.stage === "source" ? "awaiting-restart" : "preparing";
  if (copy === null) return freshness === "fresh" ? "lost" : "preparing";
  const { seen } = copy;
  if (seen.disk === "diskless") return seen.isUp ? "failed" : "preparing";
  if (isKnownCurrent(copy)) return "current";
  if (seen.resync === "target") return "resyncing";
  if (seen.disk === "inconsistent") return "incomplete";
  // After a resync, only the commit is missing.
  if (seen.disk === "up-to-date" && seen.peer?.disk === "up-to-date") return "unverified";
  return own.isCurrent && seen.disk !== "outdated" ? "unverified" : "outdated";
}
