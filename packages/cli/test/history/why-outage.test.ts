import { outageText, parseConfiguration, whyFrom, listedIncidents } from "@quorate/queries";
import { CLUSTER_CONF } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { explanationText } from "../../src/commands/history/why-text.ts";
import { colorsFor } from "../../src/output.ts";
import {
  A,
  decisions,
  LOST,
  M,
  MASTER,
  master,
  peer,
  Q,
  role,
  rowsOf,
  S,
  type JournalEntry,
  WALL_MS,
} from "@quorate/queries/test/journal-fixture";

const OPENED = { event: "failover.gate_opened", old: "shut", new: "open" };
const CLOSED = { event: "failover.gate_shut", old: "open", new: "shut" };
const VM = { facts: { vm: "web" } };
const WAIT = { facts: { vm: "web", node: 4 } };

/** Node 4, the master and web's host, is last heard at 60 s, and node 2 takes over. */
const NEW_MASTER: JournalEntry[] = [
  [1000, Q, "MASTER_KNOWN", "Node 4 is master of term 1.", master(null, 4, 1)],
  [1100, Q, "SLAVE", "Node 4 is master.", role("suspended", "slave", 1)],
  [61_000, M, "silent", "Silent.", peer(4, "failed", { silentMs: 1000 })],
  [61_021, Q, "MASTER", "Master of term 2.", role("slave", "master", 2)],
  [61_030, Q, "NODE_SILENT", "Not heard.", { event: "quorum.node_removed", facts: { peer: 4 } }],
  [61_040, A, "VM_OWNER_NOT_FENCED", "web waits.", WAIT],
  [61_060, A, "VM_WAITS_FOR_HOST", "web waits for node 4 to return.", WAIT],
  [61_200, A, "LEASE", "The gate is open.", OPENED],
];

const CUT_OFF: JournalEntry[] = [
  ...MASTER,
  ...LOST,
  [61_012, A, "VM_LEASE_LAPSED", "web: this host has lost its quorum.", VM],
  [61_015, A, "LEASE_LAPSED", "The gate is closed.", CLOSED],
  [61_090, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1010 })],
  [61_090, M, "silent", "Silent.", peer(8, "failed", { silentMs: 1010 })],
  [64_000, A, "VM_REACHABLE", "web is connected.", VM],
];

const REBOOTED: JournalEntry[] = [
  [90_000, S, "node_start", "Node 4 of C was started.", { event: "node.node_started", new: "running" }],
  [90_500, "journal", "HOST_WENT_DOWN", "This host went down without a clean shutdown."],
  [91_000, Q, "MASTER_KNOWN", "Node 2 is master of term 2.", master(null, 2, 2)],
];

const newMaster = (later: JournalEntry[]) => ({
  node: 2,
  rows: rowsOf(decisions([...NEW_MASTER, ...later]).map((decision) => ({ ...decision, node: 2 }))),
});
const STARTED: JournalEntry = [70_100, A, "VM_STARTED", "web is being started here.", VM];
const blip = [newMaster([]), { node: 4, rows: rowsOf(decisions(CUT_OFF)) }] as const;
const death = [
  newMaster([STARTED]),
  { node: 4, rows: rowsOf([...decisions(MASTER), ...decisions(REBOOTED, "fedcba9876543210")]) },
] as const;

const { config } = parseConfiguration(
  CLUSTER_CONF.replace("nodeid: 4", "nodeid: 4\n\t\tname: alpha").replace(
    "nodeid: 2",
    "nodeid: 2\n\t\tname: beta",
  ),
  "test.conf",
);

function askedOnEach(journals: Parameters<typeof listedIncidents>[1], about: string | undefined) {
  return Promise.all(
    journals.map(({ node, rows }) => {
      const others = journals.filter((other) => other.node !== node);
      const entries = others.map((other) => ({
        node: other.node,
        decisions: [...other.rows],
        problem: null,
      }));
      const source = { node, rows, problem: null, config, nowMs: WALL_MS + 100_000 };
      return whyFrom({ ...source, ask: () => Promise.resolve(entries) }, about);
    }),
  );
}

const ADDRESS = { what: "address", name: null, ms: 1200 };

describe.each([undefined, "web"])("quorate why %s", (about) => {
  it("gives the same times on the host that was cut off as on the new master", async () => {
    for (const { away } of await askedOnEach(blip, about))
      expect(away).toEqual([ADDRESS, { what: "vm", name: "web", ms: 4000, resumed: true }]);
  });

  it("gives the same times on the host that lost its power", async () => {
    for (const { away } of await askedOnEach(death, about))
      expect(away).toEqual([ADDRESS, { what: "vm", name: "web", ms: 10_100 }]);
  });
});

it("quorate why NAME names the wait, and the lost host as its cause", async () => {
  for (const { explanation, summary } of await askedOnEach(blip, "web")) {
    expect([explanation.decision.code, explanation.cause?.kind]).toEqual([
      "VM_WAITS_FOR_HOST",
      "peer-silent",
    ]);
    // The stored message is in the present tense, and the wait is over.
    expect(summary.effect).not.toContain(explanation.decision.message.slice(0, -1));
    expect(summary.effect).toContain("4.0 s");
  }
});

const FOUND_OUT = (ms: number): JournalEntry[] => [
  [ms, Q, "VIEW_ADOPTED_OUT", "This node is not a member.", { event: "quorum.view_changed" }],
  [ms + 1000, Q, "SLAVE", "Node 2 is master.", role("suspended", "slave", 2)],
];

describe.each([undefined, "node:4"])("quorate why %s, long after the removal", (about) => {
  it("explains the outage, and not the host's discovery of its removal", async () => {
    const back: JournalEntry[] = [...FOUND_OUT(79_000), [80_500, A, "VM_REACHABLE", "web is connected.", VM]];
    const rows = rowsOf(decisions([...CUT_OFF.slice(0, -1), ...back]));
    for (const { away } of await askedOnEach([newMaster([]), { node: 4, rows }], about))
      expect(away).toEqual([ADDRESS, { what: "vm", name: "web", ms: 20_500, resumed: true }]);
  });

  it("gives the times of a host that was cut off, switched off by its device, and started again", async () => {
    const off: JournalEntry = [70_050, A, "HOST_OFF_PROVED", "Node 4 is off.", { facts: { node: 4 } }];
    const cutOff: JournalEntry[] = [...CUT_OFF.slice(0, -1), [66_000, A, "STORAGE_GONE", "No answer."]];
    const boot = decisions([...REBOOTED, ...FOUND_OUT(91_000)], "fedcba9876543210");
    const journals = [newMaster([off, STARTED]), { node: 4, rows: rowsOf([...decisions(cutOff), ...boot]) }];
    for (const { away } of await askedOnEach(journals, about))
      expect(away).toEqual([ADDRESS, { what: "vm", name: "web", ms: 10_100 }]);
  });
});

describe.each([undefined, "alpha"])("quorate why %s, after a power cut and a boot", (about) => {
  const lastAt = new Date(WALL_MS + 1001).toISOString();
  const boot: JournalEntry[] = [
    [90_000, S, "node_start", "Node 4 of C was started.", { event: "node.node_started", new: "running" }],
    [90_500, "journal", "HOST_WENT_DOWN", `This host went down after ${lastAt}.`],
    [90_600, Q, "NO_QUORUM", "Too few votes.", { event: "quorum.quorum_changed", old: "pending", new: "no" }],
    [91_000, Q, "MASTER_KNOWN", "Node 2 is master of term 2.", master(null, 2, 2)],
    ...FOUND_OUT(91_000),
  ];
  const restart = (atMs: number): JournalEntry[] => [
    [atMs, S, "process_exit", "journal ended.", { facts: { process: "journal", how: "killed by SIGKILL" } }],
    [atMs + 20, S, "process_ended", "journal was started again.", { event: "node.process_restarted" }],
  ];
  const asked = (later: JournalEntry[]) => {
    const rows = rowsOf([...decisions(MASTER), ...decisions([...boot, ...later], "fedcba9876543210")]);
    return askedOnEach([death[0], { node: 4, rows }], about);
  };

  it("leads with the power cut and the failover, on every host", async () => {
    for (const { explanation, accounts, summary, later } of await asked([])) {
      expect([explanation.decision.code, accounts[0]?.cause?.kind]).toEqual(["MASTER", "host-went-down"]);
      expect(summary.cause).toContain("power loss");
      expect(later).toBeNull();
    }
  });

  it("does not let a restarted process hide it, until a day has passed", async () => {
    for (const { explanation, later } of await asked(restart(600_000)))
      expect([explanation.decision.code, later?.cause?.kind]).toEqual(["MASTER", "process-killed"]);
    for (const { explanation, later } of await asked(restart(90_000_000)))
      expect([explanation.decision.code, later]).toEqual(["process_ended", null]);
  });

  it("prints host names and local times, and the evidence only on request", async () => {
    const colors = colorsFor({ write: () => {}, writeError: () => {}, isTerminal: false });
    for (const answer of await asked([])) {
      const [brief, verbose] = [false, true].map((isVerbose) => explanationText(answer, colors, isVerbose));
      expect(brief).toMatch(/^Cause: +alpha .*\nEffect: .* beta /);
      expect(brief).not.toContain("(MASTER)");
      expect(verbose).toContain("(MASTER)");
      expect(verbose).toContain("2026-11-22 10:00:01");
      expect(verbose).not.toMatch(/node [24]|\dZ/i);
    }
  });
});

describe("a VM whose second host is lost too, with its journal", () => {
  const AT_8 = { facts: { vm: "web", node: 8 } };
  const survivor = newMaster([
    [70_000, A, "VM_PLACED", "web is started on node 8.", AT_8],
    [86_000, M, "silent", "Silent.", peer(8, "failed", { silentMs: 1000 })],
    [86_030, Q, "NODE_SILENT", "Not heard.", { event: "quorum.node_removed", facts: { peer: 8 } }],
    [86_040, A, "VM_OWNER_NOT_FENCED", "web waits.", AT_8],
    [87_000, A, "VM_STARTED", "web is being started here.", VM],
  ]);

  it("counts as down since the second loss", async () => {
    const [answer] = await askedOnEach([survivor], "web");
    expect(answer?.away).toEqual([{ what: "vm", name: "web", ms: 2000 }]);
  });

  it("has no downtime for the first loss", () => {
    const [first] = listedIncidents(survivor, [], 10).filter(({ cause }) => cause === "peer-silent");
    expect(first?.away).toEqual([ADDRESS]);
  });
});

describe("quorate incident", () => {
  const lossOf = ([own, ...others]: Parameters<typeof listedIncidents>[1]) =>
    own === undefined
      ? undefined
      : listedIncidents(own, others, 10).find(({ cause }) => cause === "peer-silent");

  it("gives the definite cause once the lost host can be queried", () => {
    expect(lossOf([death[0]])?.summary.cause).not.toContain("power loss");
    expect(lossOf(death)?.summary.cause).toContain("power loss");
  });

  it("gives a downtime of less than a second in milliseconds", () => {
    expect(outageText([{ what: "address", name: null, ms: 31 }])).toContain(" 31 ms");
  });

  it("does not attribute a VM's later start to a short outage that it survived", () => {
    const later: JournalEntry = [110_000, A, "VM_STARTED", "web is being started here.", VM];
    expect(lossOf([newMaster([later]), blip[1]])?.away.at(-1)).toMatchObject({ ms: 4000, resumed: true });
  });
});

it("a handover and the one back are two incidents, each with its own new master", () => {
  const gaveUp = (atMs: number): JournalEntry => [
    atMs,
    Q,
    "MOVE_ORDERED",
    "Ordered.",
    role("master", "slave", 1),
  ];
  const won = (atMs: number): JournalEntry => [atMs, Q, "MASTER", "Master.", role("slave", "master", 2)];
  const four = { node: 4, rows: rowsOf(decisions([gaveUp(60_000), won(60_550)])) };
  const two = {
    node: 2,
    rows: rowsOf(decisions([won(60_050), gaveUp(60_500)]).map((row) => ({ ...row, node: 2 }))),
  };
  expect(listedIncidents(two, [four], 10).map(({ summary }) => summary.effect)).toEqual([
    "Node 2 became master.",
    "Node 2 gave up the master role, and node 4 became master.",
  ]);
});
