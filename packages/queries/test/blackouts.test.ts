import type { JournalRow } from "@quorate/journal-file";
import { describe, expect, it } from "vitest";
import { blackoutText, incidentsOf } from "../src/incidents/index.ts";
import { listedIncidents } from "../src/index.ts";
import { A, decisions, type JournalEntry, M, peer, Q, role, rowsOf, S, WALL_MS } from "./journal-fixture.ts";
import { MOMENTS, recordedAt, recordedUntil, whyOn } from "./recorded-history.ts";

const HOUR_MS = 3_600_000;
const BACK_MS = 2 * HOUR_MS;

const boot = (node: number, number: number, entries: readonly JournalEntry[]): JournalRow[] =>
  rowsOf(decisions(entries, `${node}`.padStart(8, "0") + `${number}`.padStart(8, "0"))).map((row) => ({
    ...row,
    node,
  }));
const start = (atMs: number): JournalEntry => [
  atMs,
  S,
  "node_start",
  "Started.",
  { event: "node.node_started" },
];
const stop = (atMs: number): JournalEntry => [atMs, S, "signal", "Stopped.", { event: "node.node_stopped" }];
const crashed = (atMs: number, downMs: number): JournalEntry[] => [
  start(atMs),
  [atMs + 500, "journal", "HOST_WENT_DOWN", "Went down.", { facts: { awayMs: atMs + 500 - downMs } }],
];
const heard = (atMs: number, node: number): JournalEntry => [
  atMs,
  M,
  "heard-both-ways",
  "Heard.",
  peer(node, "joined"),
];
const unheard = (atMs: number, node: number): JournalEntry => [
  atMs,
  M,
  "never-heard",
  "Unheard.",
  peer(node, "failed"),
];
const missed = (atMs: number, node: number): JournalEntry => [
  atMs,
  M,
  "silent",
  "Silent.",
  peer(node, "failed", { silentMs: 1000 }),
];
const elected = (atMs: number): JournalEntry => [
  atMs,
  Q,
  "MASTER",
  "Master.",
  role("suspended", "master", 2),
];
const ofVm = (atMs: number, code: string, vm: string, facts: object = {}): JournalEntry => [
  atMs,
  A,
  code,
  `${code}.`,
  { facts: { vm, ...facts } },
];

/** The host loses power after an hour, and hears these others when it is back. */
const returned = (node: number, others: number[], ...more: JournalEntry[]) => [
  ...boot(node, 1, [start(0)]),
  ...boot(node, 2, [
    ...crashed(BACK_MS + node, HOUR_MS),
    ...others.map((other) => heard(BACK_MS + 1000, other)),
    ...more,
  ]),
];
const blackouts = (rows: JournalRow[][], witness: number | null = null) =>
  incidentsOf(rows.flat(), witness).filter(({ kind }) => kind === "blackout");
const textOf = (rows: JournalRow[][]) =>
  blackouts(rows).map(({ blackout }) => blackout && blackoutText(blackout));

describe("a blackout", () => {
  const restarts = [
    ofVm(BACK_MS + 3100, "VM_LOCAL_STORAGE", "late"),
    ...["VM_PLACED", "VM_STARTED", "VM_BOOTING", "VM_REACHABLE"].map((code, index) =>
      ofVm(BACK_MS + 4000 + index, code, "db"),
    ),
    ofVm(BACK_MS + 20_000, "VM_ORDERED", "new", { by: "anna" }),
    ofVm(BACK_MS + 20_100, "VM_STARTED", "new"),
    ...["VM_PLACED", "VM_STARTED", "VM_REACHABLE"].map((code, index) =>
      ofVm(BACK_MS + HOUR_MS + index, code, "late"),
    ),
  ];
  const all = (...more: JournalEntry[]) => [
    returned(2, [4, 8], elected(BACK_MS + 3000), ...restarts, ...more),
    returned(4, [2, 8]),
    returned(8, [2, 4]),
  ];

  it("has the VMs that it took down, however long they wait, and lasts until their guests are ready", () => {
    expect(blackouts(all())).toMatchObject([
      { hosts: [2, 4, 8], vms: ["db", "late"], beganMs: WALL_MS + HOUR_MS, endedMs: null },
    ]);
    const ready = ofVm(BACK_MS + 2 * HOUR_MS, "VM_READY", "db");
    expect(blackouts(all(ready))[0]?.endedMs).toBe(WALL_MS + BACK_MS + 2 * HOUR_MS);
  });

  it("includes a crash that a host reports only after it has joined", () => {
    const late = boot(8, 2, [
      start(BACK_MS + 8),
      [BACK_MS + 3200, Q, "SLAVE", "Follows.", role("suspended", "slave", 2)],
      ...crashed(BACK_MS + 4000, HOUR_MS).slice(1),
    ]);
    const [newest] = incidentsOf([...all().slice(0, 2).flat(), ...boot(8, 1, [start(0)]), ...late]).filter(
      ({ kind }) => kind !== "vm",
    );
    expect(newest).toMatchObject({ kind: "blackout", hosts: [2, 4, 8] });
  });

  it("has a time and a downtime if the hosts have stored how long they ran", async () => {
    const journals = all().map((rows) => ({ node: rows[0]?.node ?? 0, rows }));
    for (const own of journals) {
      // Nothing is recorded within half an hour of that time.
      const { summary, away } = await whyOn(own, journals, WALL_MS + 4 * HOUR_MS, "11:30");
      expect(summary.cause).toContain("all hosts went down at about 11:00:00");
      expect(away).toContainEqual({ what: "vm", name: "db", ms: HOUR_MS + 4003 });
    }
  });

  it("has no time if the clocks were set back", () => {
    const rows = [2, 4].map((node) => boot(node, 2, [...crashed(1000, HOUR_MS), heard(2000, 6 - node)]));
    expect(textOf(rows)).toEqual([expect.stringContaining("at an unknown time before 10:00:01")]);
    expect(blackouts(rows)[0]?.beganMs).toBeNull();
  });

  it("includes hosts that their UPS has shut down", () => {
    const clean = [...boot(8, 1, [start(0), stop(HOUR_MS - 60_000)]), ...boot(8, 2, [start(BACK_MS + 8)])];
    expect(textOf([returned(2, [4, 8]), returned(4, [2, 8]), clean])).toEqual([
      expect.stringMatching(/node 8 at 10:59:00.*Nodes 2 and 4 had no clean shutdown.*Node 8 was shut down/),
    ]);
  });

  it("does not take in a host's failure of long before", () => {
    const two = [
      ...boot(2, 1, [start(0), missed(60_000, 8)]),
      ...returned(2, [4], unheard(BACK_MS + 2000, 8)).slice(1),
    ];
    const incidents = incidentsOf([two, returned(4, [2])].flat());
    expect(incidents.map(({ kind }) => kind)).toEqual(["blackout", "loss", "start"]);
    expect(incidents[0]?.beganMs).toBe(WALL_MS + HOUR_MS);
  });

  it("is not prevented by a witness that stays up", () => {
    const rows = [returned(2, [4, 9]), returned(4, [2, 9])];
    expect(blackouts(rows, 9)).toMatchObject([{ hosts: [2, 4] }]);
  });
});

describe("it is no blackout if", () => {
  const [two, four] = [returned(2, [4, 8]), returned(4, [2, 8])];
  it.each<[string, JournalRow[][]]>([
    [
      "one host stayed up",
      [two, four, boot(8, 1, [start(0), missed(HOUR_MS + 1000, 2), heard(BACK_MS + 1000, 2)])],
    ],
    ["a host answered at once whose journal is missing", [two, four]],
    [
      "a host that was not heard turns out to have run",
      [
        returned(2, [4], unheard(BACK_MS + 2000, 8)),
        returned(4, [2]),
        boot(8, 1, [start(0), heard(3 * HOUR_MS, 2)]),
      ],
    ],
    [
      "one host boots and hears nobody",
      [returned(2, [], unheard(BACK_MS + 2000, 4), unheard(BACK_MS + 2000, 8))],
    ],
    [
      "the last host went down after the first was back",
      [two, four, boot(8, 1, [start(0)]), boot(8, 2, crashed(BACK_MS + 90_000, BACK_MS + 30_000))],
    ],
    [
      "that host's journal has lost its last rows",
      [two, four, boot(8, 1, [start(0)]), boot(8, 2, crashed(BACK_MS + 90_000, HOUR_MS))],
    ],
    [
      "all hosts were shut down",
      [2, 4].map((node) => [
        ...boot(node, 1, [start(0), stop(HOUR_MS)]),
        ...boot(node, 2, [start(BACK_MS), heard(BACK_MS + 1000, 6 - node)]),
      ]),
    ],
    ["the cluster has one host", [returned(2, [], elected(BACK_MS + 3000))]],
  ])("%s", (_what, rows) => {
    expect(blackouts(rows)).toEqual([]);
  });
});

describe("the journals of release 5d979295", () => {
  const journals = recordedUntil(MOMENTS.end);

  it("list the same incidents on every host, and neither a lost quorum nor a restart as a blackout", () => {
    for (const own of journals) {
      const listed = listedIncidents(
        own,
        journals.filter((other) => other !== own),
        20,
      );
      expect(listed.map(({ cause, vms }) => [cause, vms.join()])).toEqual([
        ["blackout", "vm1,vm2,vm3"],
        ["blackout", "vm1,vm2,vm3"],
        ["VM_ENDED", "vm1"],
        ["VM_ENDED", "vm3"],
        ["no-carrier", "vm1,vm2,vm3"],
        ["process-killed", ""],
      ]);
    }
  });

  it("give a time only where another host saw it", () => {
    const [later, earlier] = blackouts(journals.map(({ rows }) => [...rows]));
    expect(earlier?.beganMs).toBeNull();
    expect(earlier?.blackout && blackoutText(earlier.blackout)).toContain("at an unknown time between");
    expect(later?.beganMs).toBeCloseTo(recordedAt("11:55:35.500"), -3);
  });

  it("explain the blackout although a host's answer no longer reaches back to its boot", async () => {
    const then = recordedUntil(MOMENTS.afterTogether);
    for (const own of then)
      expect((await whyOn(own, then, MOMENTS.afterTogether, undefined, 45)).explanation.cause?.kind).toBe(
        "blackout",
      );
  });
});

it("lists a VM whose host has not said why it ended", () => {
  const failed: JournalEntry = [
    60_000,
    A,
    "VM_FAILED",
    "db does not run on node 2: It ended.",
    { facts: { vm: "db", node: 2 } },
  ];
  const back = [ofVm(61_000, "VM_STARTED", "db"), ofVm(62_000, "VM_REACHABLE", "db")];
  expect(listedIncidents({ node: 4, rows: boot(4, 1, [failed, ...back]) }, [], 5)).toMatchObject([
    {
      vms: ["db"],
      summary: { cause: expect.stringContaining("It ended"), effect: expect.stringContaining("was started") },
    },
  ]);
  const off = ofVm(59_500, "VM_ENDED", "db", { how: "shut-down" });
  expect(listedIncidents({ node: 4, rows: boot(4, 1, [off, failed, ...back]) }, [], 5)).toEqual([]);
});
