import { accountOf, type Journal, whyFrom, listedIncidents } from "@quorate/queries";
import {
  A,
  decisions,
  type JournalEntry,
  M,
  peer,
  Q,
  rowsOf,
  SLAVE,
  WALL_MS,
  WON,
} from "@quorate/queries/test/journal-fixture";
import { expect, it } from "vitest";

const journal = (node: number, entries: readonly JournalEntry[]): Journal => ({
  node,
  rows: rowsOf(decisions(entries).map((decision) => ({ ...decision, node }))),
});
const row = (atMs: number, code: string, facts: object = {}): JournalEntry => [
  atMs,
  A,
  code,
  `${code}.`,
  { facts: { vm: "web", ...facts } },
];
const back = (atMs: number) => [
  row(atMs, "VM_STARTED"),
  row(atMs + 10, "VM_BOOTING"),
  row(atMs + 4000, "VM_READY"),
];
const FAILOVER: JournalEntry[] = [
  ...SLAVE,
  [61_000, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1000 })],
  ...WON,
];

function why(own: Journal, others: readonly Journal[], about?: string) {
  const logs = others.map(({ node, rows }) => ({ node, decisions: [...rows], problem: null }));
  const source = { ...own, problem: null, config: null, nowMs: WALL_MS + 900_000 };
  return whyFrom({ ...source, ask: () => Promise.resolve(logs) }, about);
}

const master = journal(4, [...FAILOVER, row(800_500, "VM_GUEST_RESTARTED", { node: 8 })]);

it.for([
  ["hung", row(800_000, "VM_PROBE_FAILED")],
  ["was paused after a panic", row(800_000, "VM_GUEST_FAILED")],
] as const)(
  "a guest that %s is one incident, which ends when it is ready, on whichever host",
  async ([, first]) => {
    const host = journal(8, [first, ...back(810_000), row(890_000, "VM_ORDERED")]);
    for (const [own, other] of [
      [master, host],
      [host, master],
    ] as const) {
      const { explanation, summary, subject } = await why(own, [other]);
      expect([explanation.decision.code, subject.vm]).toEqual(["VM_GUEST_RESTARTED", "web"]);
      expect(summary.effect).toMatch(/restarted on node 8 at 10:13:30.* 4\.0 s later/);
      expect(listedIncidents(own, [other], 10)).toMatchObject([
        { cause: "peer-silent" },
        { cause: "VM_GUEST_RESTARTED", summary: { effect: summary.effect } },
      ]);
    }
  },
);

it.for([
  [row(800_000, "VM_GUEST_RESET"), true],
  [row(800_000, "VM_GUEST_FAILED"), true],
  [row(800_000, "VM_CRASH_LOOP"), true],
  [row(800_000, "VM_ENDED", { how: "panicked" }), true],
  [row(800_000, "VM_ENDED", { how: "hung" }), true],
  [row(800_000, "VM_ENDED", { how: "shut-down" }), false],
] as const)("%j is an incident: %s", async ([entry, isIncident]) => {
  const { subject } = await why(journal(4, FAILOVER), [journal(8, [entry])]);
  expect(subject.vm).toBe(isIncident ? "web" : null);
});

it("guests that fail during a failover, or together, neither hide nor split another incident", () => {
  const resets = [row(61_010, "VM_GUEST_RESET"), row(61_011, "VM_GUEST_RESET", { vm: "db" })];
  const host = journal(8, [
    ...resets,
    [61_030, Q, "NODE_SILENT", "Not heard.", { event: "quorum.node_removed", facts: { peer: 2 } }],
  ]);
  const early = journal(6, [
    [61_005, Q, "NODE_SILENT", "Not heard.", { event: "quorum.node_removed", facts: { peer: 2 } }],
  ]);
  const causes = listedIncidents(journal(4, FAILOVER), [host, early], 10).map(({ cause }) => cause);
  expect(causes).toEqual(["peer-silent", "VM_GUEST_RESET", "VM_GUEST_RESET"]);
});

it("a guest that keeps failing after a failover is one entry, and comes second in why", async () => {
  const resets = Array.from({ length: 12 }, (_, index) => row(70_000 + 40_000 * index, "VM_GUEST_RESET"));
  const [own, host] = [journal(4, FAILOVER), journal(8, resets)];
  const incidents = listedIncidents(own, [host], 5);
  expect(incidents.map(({ cause }) => cause)).toEqual(["peer-silent", "VM_GUEST_RESET"]);
  expect(incidents[1]?.summary.cause).toContain("12 times");
  const { explanation, later } = await why(own, [host]);
  expect(explanation.cause?.kind).toBe("peer-silent");
  expect(later?.sentence).toContain("VM_GUEST_RESET");
});

it("a later failover is not the effect of a guest's reset", () => {
  const later = [row(700_000, "VM_WAITS_FOR_HOST"), row(709_000, "VM_PLACED"), ...back(710_000)];
  const [incident] = listedIncidents(journal(8, [row(100_000, "VM_GUEST_RESET"), ...later]), [], 5);
  expect(incident?.cause).toBe("VM_GUEST_RESET");
  expect(incident?.summary.effect).not.toContain("started");
});

it("a guest's failure is neither its host's last incident, nor that host's account of its silence", async () => {
  const host = journal(2, [row(62_000, "VM_GUEST_RESET")]);
  const later = journal(4, [...FAILOVER, row(800_000, "VM_GUEST_RESTARTED", { node: 2 })]);
  expect((await why(later, [], "node:2")).explanation.cause?.kind).toBe("peer-silent");
  expect(accountOf(2, host.rows, WALL_MS + 60_000).sentence).toBeNull();
});

it.for([
  ["NODE_SILENT", false],
  ["NODE_REBOOTED", false],
  ["NODE_UNLISTED", true],
] as const)("a host is called removed only if it left the node list: %s", async ([code, isRemoved]) => {
  const own = journal(4, [[61_030, Q, code, "Gone.", { event: "quorum.node_removed", facts: { peer: 2 } }]]);
  expect((await why(own, [])).explanation.event.includes("removed")).toBe(isRemoved);
});
