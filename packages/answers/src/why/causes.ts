import type { ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { type Cause, lower, NOTICED_LATE_US } from "./cause.ts";
import {
  carrier,
  clockStep,
  crashed,
  disk,
  killed,
  operator,
  ownTrouble,
  service,
  unhealthy,
} from "./own-troubles.ts";
import { everybodyGone, ofOldMaster, ofOthers, ofPeer } from "./peer-troubles.ts";
import { clock } from "./phrases.ts";
import {
  around,
  durationUs,
  isFirstOfBoot,
  isSameBoot,
  masterBefore,
  peerOf,
  roleAfter,
  INCIDENT_US,
} from "./rows.ts";

/** In these the master names the lost host for which a VM waits. */
export const WAITS_FOR_LOST_HOST: readonly ReasonCode[] = ["VM_OWNER_NOT_FENCED", "VM_WAITS_FOR_HOST"];

/** Why the headline came about, as far as this node's journal can tell; null when nothing in it explains it. */
export function causeOf(rows: readonly JournalRow[], headline: JournalRow): Cause | null {
  const near = around(rows, headline, INCIDENT_US, NOTICED_LATE_US).filter(
    (row) => row.event !== "failover.problem_gone" && !beganAfter(row, headline),
  );
  const own = () => ownTrouble(near, headline);
  const role = roleAfter(headline);
  if (isFirstOfBoot(rows, headline)) {
    const start = ownStart(rows, headline);
    if (start !== null) return start;
  }
  if (role === "master") {
    const before = masterBefore(rows, headline);
    if (before === headline.node) {
      return own() ?? afterSuspension(rows, headline) ?? ownStart(rows, headline);
    }
    return (
      ofOldMaster(rows, near, headline, before) ??
      ownStart(rows, headline) ??
      own() ??
      afterSuspension(rows, headline)
    );
  }
  if (role !== null) return own() ?? ofOthers(near, headline) ?? ownStart(rows, headline);
  if (headline.event === "quorum.master_changed") {
    const before = masterBefore(rows, headline);
    if (before === headline.node) return own() ?? ofOthers(near, headline);
    // Lost from sight and found again, or this node's evaluator was away: who is back may have fallen silent.
    if (before !== null && before === headline.new) return own() ?? ofPeer(rows, near, headline, before);
    return ofOldMaster(rows, near, headline, before) ?? own() ?? ownStart(rows, headline);
  }
  if (headline.event === "quorum.node_removed") {
    const peer = peerOf(headline);
    return peer === null ? null : ofPeer(rows, near, headline, peer);
  }
  if (headline.event === "membership.peer_state_changed") {
    const peer = peerOf(headline);
    return (
      own() ?? everybodyGone(near, headline) ?? (peer === null ? null : ofPeer(rows, near, headline, peer))
    );
  }
  if (headline.event === "quorum.quorum_changed" || headline.code === "MASTERSHIP_OVER") {
    return own() ?? ofOthers(near, headline);
  }
  if (headline.event === "quorum.handover_started" || headline.event === "failover.ability_changed") {
    return operator(near, headline) ?? carrier(near) ?? selfTold(headline);
  }
  if (WAITS_FOR_LOST_HOST.includes(headline.code)) {
    const owner = peerOf(headline);
    return owner === null ? null : ofPeer(rows, near, headline, owner);
  }
  return ofItself(near, headline) ?? own() ?? selfTold(headline);
}

/** A stall or a silence that began only then explains nothing, however soon afterwards it was noticed. */
function beganAfter(row: JournalRow, headline: JournalRow): boolean {
  const lastedUs = durationUs(row);
  return lastedUs > 0 && row.monoUs - lastedUs > headline.monoUs;
}

/** A clock that was set, a full disk, a killed process: what else went wrong just then is not its cause. */
function ofItself(near: readonly JournalRow[], headline: JournalRow): Cause | null {
  if (headline.event === "node.process_restarted") return crashed(near) ?? killed(near);
  if (headline.event === "failover.repaired" && headline.new === "managed service") return service(near);
  switch (headline.code) {
    case "VM_ENDED":
    case "VM_ENDED_HARD":
    case "VM_PAUSED":
    case "STORAGE_GONE":
      return selfTold(headline);
    case "CLOCK_STEPPED":
      return clockStep([headline]);
    case "DISK_REFUSED":
    case "DISK_FULL":
      return disk(near);
    case "DISK_NEARLY_FULL":
      return { kind: "disk-full", phrase: lower(headline.message), rows: [headline] };
    default:
      return unhealthy([headline]);
  }
}

/** Nobody led because this node, and perhaps all of them, had been suspended: that one's cause is this one's. */
function afterSuspension(rows: readonly JournalRow[], headline: JournalRow): Cause | null {
  const before = rows.slice(0, rows.indexOf(headline));
  const lapsed = before.findLast((row) => roleAfter(row) === "suspended" && isSameBoot(row, headline));
  if (lapsed === undefined || lapsed.old === null) return null;
  const cause = causeOf(rows, lapsed);
  if (cause === null) return null;
  const phrase = `a majority is joined again, after this node had been suspended at ${clock(lapsed.wallMs)} because ${cause.phrase}`;
  return { kind: cause.kind, phrase, rows: [...cause.rows, lapsed] };
}

/** There was nobody before: the node, or the cluster, had just started. */
function ownStart(rows: readonly JournalRow[], headline: JournalRow): Cause | null {
  const index = rows.indexOf(headline);
  for (let at = index; at >= 0; at--) {
    const row = rows[at];
    if (row === undefined || (isSameBoot(row, headline) && headline.monoUs - row.monoUs > 6 * INCIDENT_US))
      break;
    // It took part since then: what it lost now it did not lose by its start.
    if (
      row !== headline &&
      roleAfter(headline) === "suspended" &&
      ["master", "slave"].includes(roleAfter(row) ?? "")
    )
      break;
    if (row.code === "HOST_WENT_DOWN")
      return { kind: "host-went-down", phrase: lower(row.message), rows: [row] };
    if (row.event === "node.node_started") {
      const isFound = headline.event === "quorum.master_changed";
      const phrase = `the node was started at ${clock(row.wallMs)}${isFound ? "" : " and nobody was master"}`;
      // The journal, which knows it, is the last to start.
      const earlier = rows.find(
        (other) =>
          other.code === "HOST_WENT_DOWN" &&
          isSameBoot(other, row) &&
          Math.abs(other.monoUs - row.monoUs) < 6 * INCIDENT_US,
      );
      if (earlier !== undefined)
        return { kind: "host-went-down", phrase: lower(earlier.message), rows: [earlier, row] };
      return row.code === "node_start_after_kill"
        ? { kind: "process-killed", phrase: lower(row.message), rows: [row] }
        : { kind: "started", phrase, rows: [row] };
    }
  }
  return null;
}

/** The decision's own reason is all there is, and says it. */
function selfTold(headline: JournalRow): Cause {
  return { kind: headline.code, phrase: lower(headline.message), rows: [] };
}
