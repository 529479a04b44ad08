import { decisionRule, type NodeId, type ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { linkStateOf } from "../incidents/facts.ts";
import { durationUs, vmFailureOf } from "../incidents/rows.ts";
import { isSameBoot, leaderAfter, roleAfter } from "./rows.ts";

/** Rows below this severity, such as recoveries and routine events, are never explained as an incident. */
export const REPORTED_FROM = 45;

const BY_EVENT: Readonly<Record<string, number>> = {
  "quorum.handover_started": 90,
  "quorum.quorum_changed": 80,
  "quorum.amnesia_found": 88,
  "quorum.node_removed": 70,
  "quorum.kernel_paused": 75,
  "failover.ability_changed": 65,
  "failover.foreign_claim_seen": 66,
  "failover.gate_shut": 47,
  "failover.service_failed": 57,
  "failover.repaired": 60,
  "node.node_stopped": 58,
  "node.node_started": 45,
  "node.process_restarted": 55,
  "config.disarmed": 60,
  "config.armed": 50,
  "config.config_rejected": 50,
  "config.store_failed": 62,
};

/** The severity from which an administrator would speak of an incident. A returning node is below it. */
export const INCIDENT_FROM = 55;

/** A busy host has many short stalls, so they rank below a process that exited. */
const STALLS: readonly ReasonCode[] = ["PROCESS_FROZEN", "PROCESS_STARVED"];
const SHORT_STALL_US = 500_000;
const SHORT_STALL_SEVERITY = 53;

export function isShortStall(row: JournalRow): boolean {
  return STALLS.includes(row.code) && durationUs(row) < SHORT_STALL_US;
}

/** A restarted evaluator that resumes its term announces its role again within this time, which is no real change. */
const RESUMED_US = 2_000_000;

/** How important each decision is. Recoveries rank low, and changes of master rank highest. */
export type Severities = ReadonlyMap<JournalRow, number>;

/** Rates all rows. They must be in order, because a decision's severity depends on the node's state before it. */
export function severitiesOf(rows: readonly JournalRow[]): Severities {
  const found = new Map<JournalRow, number>();
  let boot = "";
  let served = false;
  let isSuspended = true;
  let led: { by: NodeId; term: unknown } | null = null;
  let resumed: JournalRow | null = null;
  let foundOut: JournalRow[] = [];
  for (const row of rows) {
    if (row.bootId !== boot) {
      foundOut = [];
      boot = row.bootId;
      served = false;
      isSuspended = true;
      led = null;
    }
    if (row.code === "RESUMED") resumed = row;
    const goesOn = resumed !== null && isSameBoot(resumed, row) && row.monoUs - resumed.monoUs < RESUMED_US;
    const role = roleAfter(row);
    const leader = leaderAfter(row);
    // A restarted evaluator rediscovers the master that it followed before, so there was no election.
    const again = leader !== null && row.new === led?.by && row.facts["term"] === led?.term;
    const isCatchingUp = again || (served && isSuspended);
    found.set(row, goesOn && role === "master" ? 40 : severityOf(row, isCatchingUp));
    if (leader !== null && typeof row.facts["term"] === "number")
      led = { by: leader, term: row.facts["term"] };
    if (row.code === "VIEW_ADOPTED_OUT" && isSuspended) foundOut.push(row);
    if (row.event === "quorum.quorum_changed" && row.new === "no" && !served) foundOut.push(row);
    if (role === null) continue;
    isSuspended = role === "suspended";
    // A host that has just booted has no quorum yet, and may be outside the view. That only matters until it has joined.
    if (!isSuspended) for (const earlier of foundOut.splice(0)) found.set(earlier, 40);
    served ||= !isSuspended;
  }
  return found;
}

/**
 * `isCatchingUp` means that this node was suspended or its evaluator was down, so it only learns what the others
 * already know.
 */
function severityOf(row: JournalRow, isCatchingUp: boolean): number {
  const role = roleAfter(row);
  const ofCode = decisionRule(row.service, row.code)?.headline ?? 0;
  if (role !== null) {
    if (role === "master") return row.old === "master" ? 0 : 100;
    if (row.old === null) return 20;
    if (role === "suspended") return row.old === "master" ? 100 : 95;
    return row.old === "master" ? 100 : 40;
  }
  // It is unimportant that a returning node learns of its own removal.
  if (isCatchingUp && row.code === "VIEW_ADOPTED_OUT") return 40;
  switch (row.event) {
    case "quorum.master_changed":
      if (typeof row.new !== "number" || row.new === row.node) return 44;
      return isCatchingUp ? 40 : 92;
    case "quorum.quorum_changed":
      return row.new === "no" ? 80 : 30;
    case "failover.ability_changed":
      return row.new === "unable" ? 65 : 30;
    case "failover.problem_gone":
      return 20;
    case "failover.gate_shut":
      return row.code === "LEASE_LAPSED" ? 68 : 47;
    case "membership.peer_state_changed":
      return row.new === "failed" || row.new === "one-way" ? 52 : row.new === "left" ? 50 : 10;
    case null:
      if (isShortStall(row)) return SHORT_STALL_SEVERITY;
      // VM_ENDED has no rank of its own, because it also stands for a guest that was shut down.
      if (vmFailureOf(row) !== null) return Math.max(ofCode, INCIDENT_FROM);
      // A link that comes back up is the end of a problem.
      if (linkStateOf(row) === "up") return 30;
      return ofCode;
    default:
      return Math.max(BY_EVENT[row.event] ?? 0, ofCode);
  }
}

/**
 * Returns the headline of an incident: its most severe decision. On a tie the last one wins, because it reflects the
 * node's current state.
 */
export function headlineOf(incident: readonly JournalRow[], severities: Severities): JournalRow | null {
  let best: JournalRow | null = null;
  let highest = 0;
  for (const row of incident) {
    const severity = severities.get(row) ?? 0;
    if (best !== null && severity < highest) continue;
    best = row;
    highest = severity;
  }
  return best;
}
