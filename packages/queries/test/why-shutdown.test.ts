import { describe, expect, it } from "vitest";
import { whyFrom } from "../src/why/answer.ts";
import { listedIncidents } from "../src/why/incident-list.ts";
import type { Journal } from "../src/why/journal.ts";
import {
  A,
  journal,
  type JournalEntry,
  M,
  MASTER,
  peer,
  Q,
  role,
  S,
  SLAVE,
  WALL_MS,
} from "./journal-fixture.ts";

const WEB = { facts: { vm: "web", node: 4 } };
const atStep = (step: string) => ({ facts: { run: "r1", step } });
const removal = (node: number) => ({ event: "quorum.node_removed", facts: { node } }) as const;
const ORDER: JournalEntry = [
  60_000,
  S,
  "CLUSTER_SHUTDOWN",
  "The cluster is being shut down (root on a: quorate shutdown). This host is off within 240 s.",
  { facts: { ...atStep("ordered").facts, by: "root", byHost: "a", command: "quorate shutdown" } },
];
const CAUSE = "The cluster was shut down (root on a: quorate shutdown).";
const stop = (atMs: number): JournalEntry[] => [
  [atMs, S, "signal", "This node is being stopped.", { event: "node.node_stopped" }],
  [atMs + 10, Q, "DRAINED", "Asked to stop.", { event: "quorum.handover_started" }],
  [atMs + 20, Q, "DRAINED", "Asked to stop.", role("master", "slave", 1)],
  [atMs + 100, A, "SHUT", "Closed.", { event: "failover.gate_shut" }],
  [atMs + 200, Q, "BUS_AWAY", "No answer."],
];
const won = (atMs: number, old: string): JournalEntry[] => [
  [atMs, Q, "MASTER", "Master.", role(old, "master", 2)],
  [atMs + 50, A, "VM_OWNER_NOT_FENCED", "web waits.", WEB],
  [atMs + 100, A, "LEASE", "Open.", { event: "failover.gate_opened" }],
];
const boot = (atMs: number): JournalEntry[] => [
  [atMs, S, "node_start", "Started.", { event: "node.node_started" }],
  [atMs + 500, Q, "OUT", "Out.", role(null, "suspended", 2)],
];
const lost = (atMs: number): JournalEntry[] => [
  [atMs, M, "silent", "Silent.", peer(8, "failed", { silentMs: 1000 })],
  [atMs + 100, Q, "NODE_SILENT", "Silent.", removal(8)],
];
const ALONE: JournalEntry[] = [
  ...boot(600_000),
  [601_000, M, "never-heard", "Never heard.", peer(2, "failed")],
  [601_001, M, "never-heard", "Never heard.", peer(8, "failed")],
  [604_000, Q, "OUT", "Out.", { event: "quorum.quorum_changed", new: "no" }],
];
const BACK: JournalEntry[] = [
  ...ALONE,
  [680_000, M, "heard-both-ways", "Heard.", peer(2, "joined")],
  [680_001, M, "heard-both-ways", "Heard.", peer(8, "joined")],
  ...won(681_000, "suspended"),
  [683_000, A, "VM_STARTED", "web is being started here.", WEB],
  [684_000, A, "VM_REACHABLE", "web is connected.", WEB],
];
const host = (node: number, before: JournalEntry[], after: JournalEntry[]): Journal => ({
  node,
  rows: [...journal(node, before).rows, ...journal(node, after, "1111111111111111").rows],
});
const first = (after: JournalEntry[], during: JournalEntry[] = []) =>
  host(
    4,
    [
      ...MASTER,
      ORDER,
      [60_100, A, "VM_SHUTTING_DOWN", "web was asked to shut down.", WEB],
      ...during,
      ...stop(80_000),
    ],
    after,
  );
const SECOND = host(
  2,
  [...SLAVE, ORDER, ...won(80_150, "slave"), ...stop(81_000)],
  [...boot(679_000), [681_500, Q, "SLAVE", "Follows.", role("suspended", "slave", 3)]],
);
const why = (own: Journal, others: Journal[], about?: string) => {
  const logs = others.map(({ node, rows }) => ({ node, decisions: [...rows], problem: null }));
  return whyFrom(
    { ...own, problem: null, config: null, nowMs: WALL_MS + 700_000, ask: () => Promise.resolve(logs) },
    about,
  );
};
const causes = (own: Journal) => listedIncidents(own, [SECOND], 10).map(({ cause }) => cause);

describe("a shutdown of the cluster", () => {
  it("explains why the first host is alone", async () => {
    const { summary, advice } = await why(first(ALONE), []);
    expect(summary.cause).toBe(
      "At 10:01:00 (11 min ago) the cluster was shut down (root on a: quorate shutdown).",
    );
    expect(summary.effect).toContain("Nodes 2 and 8 are not back yet, or cannot be reached.");
    expect(advice).toBeNull();
  });

  it.each([undefined, "vm:web", "10:06:00"])("is the answer about %s when all are back", async (about) => {
    const { summary } = await why(first(BACK), [SECOND], about);
    expect(summary.cause).toContain(CAUSE.slice(1));
    expect(summary.effect).toMatch(/web was (re)?started/);
    expect(summary.effect).not.toMatch(/fenced|not back/);
  });

  it("is one incident, whose downtime lasts until the hosts return", () => {
    expect(listedIncidents(first(BACK), [SECOND], 10)).toMatchObject([
      { summary: { cause: CAUSE }, away: [{ what: "address", ms: 600_000 }] },
    ]);
  });

  it("hides no host that fails during it or after it", () => {
    expect(causes(first(BACK, lost(65_000)))).toEqual(["shutdown", "peer-silent"]);
    expect(causes(first([...BACK, ...lost(686_000)]))).toEqual(["shutdown", "peer-silent"]);
  });

  it("includes a service that cannot start while its host goes down, but not one that fails afterwards", () => {
    const failed = (atMs: number): JournalEntry => [
      atMs,
      A,
      "SERVICE_FAILED",
      "It failed.",
      { event: "failover.service_failed" },
    ];
    expect(causes(first(BACK, [failed(79_990)]))).toEqual(["shutdown"]);
    expect(causes(first([...BACK, failed(685_000)]))).toHaveLength(2);
  });

  it("hides no VM that fails to start", () => {
    const failed: JournalEntry = [684_000, A, "VM_FAILED", "web failed.", WEB];
    expect(causes(first([...BACK.slice(0, -1), failed]))).toEqual(["shutdown", "VM_FAILED"]);
  });

  it("hides no loss of power before its end", () => {
    const down: JournalEntry = [600_100, "journal", "HOST_WENT_DOWN", "Went down."];
    expect(causes(first([down, ...BACK]))).toEqual(["shutdown", "blackout"]);
  });

  it("hides no firewall that keeps a host from joining", async () => {
    const blocked: JournalEntry = [680_000, M, "one-way", "Not heard.", peer(2, "one-way")];
    expect((await why(first([...ALONE, blocked]), [])).explanation.cause?.kind).toBe("one-way");
  });

  it("names a host that could not be powered off", async () => {
    const failed: JournalEntry = [
      70_000,
      S,
      "CLUSTER_SHUTDOWN",
      "This host could not be powered off.",
      atStep("failed"),
    ];
    const { summary } = await why(journal(4, [...MASTER, ORDER, failed]), []);
    expect(summary.effect).toBe("Node 4 could not be powered off.");
  });
});
