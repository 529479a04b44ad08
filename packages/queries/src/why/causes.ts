import type { ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { durationUs, peerOf } from "../incidents/rows.ts";
import { type Cause, lower, NOTICED_LATE_US } from "./cause.ts";
import {
  carrier,
  clockStep,
  crashed,
  disk,
  killed,
  operator,
  localCause,
  service,
  unhealthy,
  wentDown,
} from "./local-causes.ts";
import { allPeersLost, oldMasterCause, lostPeersCause, peerCause } from "./peer-causes.ts";
import { clock } from "./phrases.ts";
import {
  around,
  isFirstOfBoot,
  isSameBoot,
  masterBefore,
  roleAfter,
  runningOnBefore,
  CAUSE_US,
} from "./rows.ts";

/** In these the master names the lost host for which a VM waits. */
export const WAITS_FOR_LOST_HOST: readonly ReasonCode[] = ["VM_OWNER_NOT_FENCED", "VM_WAITS_FOR_HOST"];

/** Finds the cause of the headline in this node's journal. Returns null if nothing there explains it. */
export function causeOf(rows: readonly JournalRow[], headline: JournalRow): Cause | null {
  const near = around(rows, headline, CAUSE_US, NOTICED_LATE_US).filter(
    (row) => row.event !== "failover.problem_gone" && !beganAfter(row, headline),
  );
  const own = () => localCause(near, headline);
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
      oldMasterCause(rows, near, headline, before) ??
      ownStart(rows, headline) ??
      own() ??
      afterSuspension(rows, headline)
    );
  }
  if (role !== null) return own() ?? lostPeersCause(near, headline) ?? ownStart(rows, headline);
  if (headline.event === "quorum.master_changed") {
    const before = masterBefore(rows, headline);
    if (before === headline.node) return own() ?? lostPeersCause(near, headline);
    // The same master is back. Either this node's evaluator was down, or the master fell silent for a while.
    if (before !== null && before === headline.new) return own() ?? peerCause(rows, near, headline, before);
    return oldMasterCause(rows, near, headline, before) ?? own() ?? ownStart(rows, headline);
  }
  if (headline.event === "quorum.node_removed") {
    const peer = peerOf(headline);
    return peer === null ? null : peerCause(rows, near, headline, peer);
  }
  if (headline.event === "membership.peer_state_changed") {
    const peer = peerOf(headline);
    return (
      own() ?? allPeersLost(near, headline) ?? (peer === null ? null : peerCause(rows, near, headline, peer))
    );
  }
  if (headline.event === "quorum.quorum_changed" || headline.code === "MASTERSHIP_OVER") {
    return own() ?? lostPeersCause(near, headline);
  }
  if (headline.code === "VM_LEASE_LAPSED" || headline.code === "VM_RUNS_ON") {
    const start = runningOnBefore(rows, headline);
    if (start !== undefined) return causeOf(rows, start);
    return own() ?? lostPeersCause(near, headline) ?? causeFromMessage(headline);
  }
  if (headline.event === "quorum.handover_started" || headline.event === "failover.ability_changed") {
    return operator(near, headline) ?? carrier(near) ?? causeFromMessage(headline);
  }
  if (WAITS_FOR_LOST_HOST.includes(headline.code)) {
    const owner = peerOf(headline);
    return owner === null ? null : peerCause(rows, near, headline, owner);
  }
  return rootCause(near, headline) ?? own() ?? causeFromMessage(headline);
}

/** A stall or silence that began after the headline cannot be its cause, however soon it was noticed. */
function beganAfter(row: JournalRow, headline: JournalRow): boolean {
  const lastedUs = durationUs(row);
  return lastedUs > 0 && row.monoUs - lastedUs > headline.monoUs;
}

/**
 * Handles headlines that are a root cause, such as a clock step, a full disk or a killed process. Other faults at the
 * same time did not cause them.
 */
function rootCause(near: readonly JournalRow[], headline: JournalRow): Cause | null {
  if (headline.event === "node.process_restarted") return crashed(near) ?? killed(near);
  if (headline.event === "failover.repaired" && headline.new === "managed service") return service(near);
  switch (headline.code) {
    case "VM_ENDED":
    case "VM_ENDED_HARD":
    case "VM_FAILED":
    case "VM_STRANDED":
    case "VM_PAUSED":
    case "VM_GUEST_FAILED":
    case "VM_GUEST_RESET":
    case "VM_PROBE_FAILED":
    case "VM_STORAGE_FULL":
    case "VM_STORAGE_FREED":
    case "VM_GUEST_RESTARTED":
    case "VM_CRASH_LOOP":
    case "VM_STAYS_OFF":
    case "VM_RESTARTED_BY_TOOL":
    case "VM_BOOTING":
    case "VM_READY":
    case "VM_ORDERED":
    case "VM_PROTECT_ORDERED":
    case "VM_UNPROTECT_ORDERED":
    case "VM_MOVING":
    case "VM_MOVE_CANCELLED":
    case "VM_STARTED":
    case "VM_REACHABLE":
    case "STORAGE_GONE":
    case "ROUTE_FAILED":
      return causeFromMessage(headline);
    case "HOST_WENT_DOWN":
      return wentDown(headline);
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

/**
 * There was no master because this node, and perhaps all nodes, had been suspended. The cause of that suspension is the
 * cause here too.
 */
function afterSuspension(rows: readonly JournalRow[], headline: JournalRow): Cause | null {
  const before = rows.slice(0, rows.indexOf(headline));
  const lapsed = before.findLast((row) => roleAfter(row) === "suspended" && isSameBoot(row, headline));
  if (lapsed === undefined || lapsed.old === null) return null;
  const cause = causeOf(rows, lapsed);
  if (cause === null) return null;
  const phrase = `a quorum was restored, after this node had been suspended at ${clock(lapsed.wallMs)} because ${cause.phrase}`;
  return { kind: cause.kind, phrase, rows: [...cause.rows, lapsed] };
}

/** Explains the headline by a recent start of the node or the cluster, before which there was no master. */
function ownStart(rows: readonly JournalRow[], headline: JournalRow): Cause | null {
  const index = rows.indexOf(headline);
  for (let at = index; at >= 0; at--) {
    const row = rows[at];
    if (row === undefined || (isSameBoot(row, headline) && headline.monoUs - row.monoUs > 6 * CAUSE_US))
      break;
    // The node has been a member since it started, so the start does not explain this suspension.
    if (
      row !== headline &&
      roleAfter(headline) === "suspended" &&
      ["master", "slave"].includes(roleAfter(row) ?? "")
    )
      break;
    if (row.code === "HOST_WENT_DOWN") return wentDown(row);
    if (row.event === "node.node_started") {
      const isFound = headline.event === "quorum.master_changed";
      const phrase = `Quorate was started on this node at ${clock(row.wallMs)}${isFound ? "" : ", and there was no master"}`;
      // HOST_WENT_DOWN may come after this row, because the journal service records it and is the last to start.
      const earlier = rows.find(
        (other) =>
          other.code === "HOST_WENT_DOWN" &&
          isSameBoot(other, row) &&
          Math.abs(other.monoUs - row.monoUs) < 6 * CAUSE_US,
      );
      if (earlier !== undefined) return { ...wentDown(earlier), rows: [earlier, row] };
      return row.code === "node_start_after_kill"
        ? { kind: "process-killed", phrase: lower(row.message), rows: [row] }
        : { kind: "started", phrase, rows: [row] };
    }
  }
  return null;
}

/** Uses the decision's own message as its cause. */
function causeFromMessage(headline: JournalRow): Cause {
  return { kind: headline.code, phrase: lower(headline.message), rows: [] };
}
