import { explain, type Explanation, type Journal, type WhyTarget } from "../src/index.ts";
import { choose } from "../src/why/choose.ts";
import { historyOf, type IncidentView } from "../src/why/journal.ts";
import type { Decision } from "@quorate/contracts";
import { asRows, inOrder, type JournalRow } from "@quorate/journal-file";
import { decisionOf } from "@quorate/journal-file/test/decision";

export const BOOT = "0123456789abcdef";
/** 10:00:00 local time. */
export const WALL_MS = new Date(2026, 10, 22, 10, 0, 0).getTime();

export type JournalEntry = [
  atMs: number,
  service: string,
  code: string,
  message: string,
  more?: Partial<Decision>,
];

/** Builds the decisions as node 4's journal would store them. */
export function decisions(entries: readonly JournalEntry[], bootId = BOOT): Decision[] {
  return entries.map(([atMs, service, code, message, more], index) =>
    decisionOf({
      run: `${bootId}/${service}/1-1`,
      seq: index + 1,
      service,
      bootId,
      wallMs: WALL_MS + atMs,
      monoUs: atMs * 1000,
      code,
      message,
      ...more,
    }),
  );
}

export function rowsOf(entries: readonly Decision[]): JournalRow[] {
  return inOrder(asRows(entries, []));
}

export const journal = (node: number, entries: readonly JournalEntry[], boot?: string): Journal => ({
  node,
  rows: rowsOf(decisions(entries, boot).map((decision) => ({ ...decision, node }))),
});

export const Q = "quorum-evaluator";
export const M = "membership";
export const A = "failover-actuator";
export const S = "supervisor";
export const role = (old: string | null, now: string, term: number): Partial<Decision> => ({
  event: "quorum.role_changed",
  old,
  new: now,
  facts: { term },
});
export const master = (old: number | null, now: number | null, term: number): Partial<Decision> => ({
  event: "quorum.master_changed",
  old,
  new: now,
  facts: { term },
});
export const peer = (node: number, now: string, facts: Decision["facts"] = {}): Partial<Decision> => ({
  event: "membership.peer_state_changed",
  old: "joined",
  new: now,
  facts: { peer: node, ...facts },
});
export const link = (node: number, ring: number): Partial<Decision> => ({
  event: "membership.link_state_changed",
  old: "up",
  new: "down",
  facts: { peer: node, ring },
});

/** Node 4 follows node 2, master of term 1. */
export const SLAVE: JournalEntry[] = [
  [0, S, "node_start", "Node 4 of C was started.", { event: "node.node_started", new: "running" }],
  [500, Q, "SILENT", "Silent.", role(null, "suspended", 0)],
  [1000, Q, "MASTER_KNOWN", "Node 2 is master of term 1.", master(null, 2, 1)],
  [1100, Q, "SLAVE", "Node 2 is master, and this node follows it.", role("suspended", "slave", 1)],
];
/** Node 4 is master of term 1. */
export const MASTER: JournalEntry[] = [
  [0, S, "node_start", "Node 4 of C was started.", { event: "node.node_started", new: "running" }],
  [500, Q, "SILENT", "Silent.", role(null, "suspended", 0)],
  [1000, Q, "MASTER", "Master of term 1.", role("suspended", "master", 1)],
  [1001, Q, "MASTER_KNOWN", "Node 4 is master of term 1.", master(null, 4, 1)],
];
export const LOST: JournalEntry[] = [
  [61_000, Q, "NO_LEASE", "This node has no lease from a quorum.", role("master", "suspended", 1)],
  [61_010, Q, "MASTER_UNKNOWN", "No master is known.", master(4, null, 1)],
];
export const WON: JournalEntry[] = [
  [61_000, Q, "STANDING", "This node stands for election in term 2.", { facts: { term: 2 } }],
  [61_020, Q, "ELECTED", "Elected master of term 2 by 2 nodes.", { facts: { term: 2 } }],
  [61_021, Q, "MASTER", "Master of term 2.", role("slave", "master", 2)],
  [61_022, Q, "MASTER_KNOWN", "Node 4 is master of term 2.", master(null, 4, 2)],
];

/** Returns the newest event that matches, whether or not `why` would lead with it. */
export function chooseIncidentView(
  own: Journal,
  others: readonly Journal[],
  target: WhyTarget,
): IncidentView | null {
  const choice = choose(historyOf([own, ...others]), target);
  return choice === null ? null : (choice.later ?? choice.view);
}

export function chooseHeadline(rows: readonly JournalRow[], target: WhyTarget): JournalRow | null {
  return chooseIncidentView({ node: 4, rows }, [], target)?.headline ?? null;
}

export function why(
  entries: readonly JournalEntry[],
  target: WhyTarget = { kind: "last" },
): Explanation | null {
  const rows = rowsOf(decisions(entries));
  const decision = chooseHeadline(rows, target);
  return decision === null ? null : explain(rows, decision);
}
