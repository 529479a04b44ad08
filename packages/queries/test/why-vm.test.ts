import { chooseIncidentView, explain, type Journal } from "../src/index.ts";
import { describe, expect, it } from "vitest";
import { A, decisions, M, peer, rowsOf, type JournalEntry } from "./journal-fixture.ts";

const journal = (node: number, entries: readonly JournalEntry[]): Journal => ({
  node,
  rows: rowsOf(decisions(entries).map((decision) => ({ ...decision, node }))),
});
const of = (vm: string, more: object = {}) => ({ facts: { vm, ...more } });
const BEFORE: JournalEntry = [
  10_000,
  A,
  "VM_REACHABLE",
  "vm1 is connected to its network and storage here.",
  of("vm1", { storages: "s t" }),
];

function why(own: Journal, ...others: Journal[]): string {
  const chosen = chooseIncidentView(own, others, { kind: "vm", vm: "vm1" });
  if (chosen === null) return "nothing";
  return `${explain(chosen.rows, chosen.headline).sentence} ${chosen.since}`;
}

describe("why a VM", () => {
  it("was restarted: by what happened on its host, on whichever node the command runs", () => {
    const host = journal(2, [
      BEFORE,
      [90_000, A, "VM_ENDED", "vm1 was killed by somebody, as with virsh destroy.", of("vm1")],
      [91_500, A, "VM_REACHABLE", "vm1 is connected to its network and storage here.", of("vm1")],
    ]);
    const master = journal(4, [[91_000, A, "VM_PLACED", "vm1 is to run on node 2.", of("vm1", { node: 2 })]]);
    const expected = "At 10:01:30.000 on node 2: vm1 was killed by somebody, as with virsh destroy. ";
    expect(why(master, host)).toBe(`${expected}vm1 runs on node 2 since 10:01:31.500, 1.5 s later.`);
    expect(why(host, master)).toBe(why(master, host));
  });

  it("runs elsewhere: because its host was lost", () => {
    const master = journal(4, [
      [61_000, M, "silent", "Node 2 has been silent for 1000 ms.", peer(2, "failed", { silentMs: 1000 })],
      [
        61_010,
        A,
        "VM_OWNER_NOT_FENCED",
        "vm1 waits: node 2 is gone and not fenced yet.",
        of("vm1", { node: 2 }),
      ],
      [61_030, A, "VM_PLACED", "vm1 is to run on node 8.", of("vm1", { node: 8 })],
    ]);
    const newHost = journal(8, [[64_000, A, "VM_REACHABLE", "vm1 is reachable here.", of("vm1")]]);
    expect(why(journal(2, [BEFORE]), master, newHost)).toMatch(
      /^At 10:01:01\.010 on node 4: vm1 waits: .* because node 2 fell silent: .* vm1 runs on node 8 since 10:01:04\.000, 3\.0 s later\.$/,
    );
  });

  it("was moved: a new master's wait for a report is the reason only while it lasts", () => {
    const waits: JournalEntry = [
      61_000,
      A,
      "VM_WAITS_FOR_ANSWER",
      "vm1 waits: node 2 has not reported yet.",
      of("vm1"),
    ];
    const found: JournalEntry = [61_010, A, "VM_RECOGNISED", "vm1 belongs to node 2.", of("vm1")];
    const master = journal(4, [
      waits,
      found,
      [61_020, A, "VM_MOVING", "vm1 is live-migrated, because it cannot be reached on vmbr0.", of("vm1")],
      [64_020, A, "VM_REACHABLE", "vm1 is reachable here.", of("vm1")],
    ]);
    const host = journal(2, [BEFORE]);
    expect(why(host, master)).toMatch(
      /is live-migrated, because it cannot be reached on vmbr0\. vm1 runs on node 4/,
    );
    expect(why(host, journal(4, [waits, found]))).not.toContain("waits");
    expect(why(host, journal(4, [waits]))).toContain("vm1 waits");
  });

  it("is stalled: because the storage does not answer its host", () => {
    const gone: JournalEntry = [
      70_000,
      A,
      "STORAGE_GONE",
      "Storage s does not answer this host.",
      { facts: { storage: "s" } },
    ];
    const back: JournalEntry = [
      80_000,
      A,
      "STORAGE_BACK",
      "Storage s answers this host again.",
      { facts: { storage: "s" } },
    ];
    expect(why(journal(4, []), journal(2, [BEFORE, gone, back]))).toBe(
      "At 10:01:10.000 on node 2: Storage s does not answer node 2. Storage s answers node 2 again since 10:01:20.000, 10.0 s later.",
    );
    // Storage that is lost on another host, or that the VM does not use, is irrelevant to it.
    expect(why(journal(4, [gone]), journal(2, [BEFORE]))).toContain(
      "vm1 is connected to its network and storage",
    );
    const other: JournalEntry = [
      70_000,
      A,
      "STORAGE_GONE",
      "Storage u is away.",
      { facts: { storage: "u" } },
    ];
    expect(why(journal(4, []), journal(2, [BEFORE, other]))).toContain(
      "vm1 is connected to its network and storage",
    );
  });

  it("runs elsewhere after a long wait: by what it waited for, unless something happened to it since", () => {
    const entries: JournalEntry[] = [
      BEFORE,
      [60_000, A, "VM_NEEDS_HUMAN", "vm1 waits: somebody has to confirm that node 2 is off.", of("vm1")],
      [900_000, A, "VM_PLACED", "vm1 is to run on node 8.", of("vm1", { node: 8 })],
      [903_000, A, "VM_REACHABLE", "vm1 is reachable here.", of("vm1")],
    ];
    expect(why(journal(4, entries))).toMatch(/somebody has to confirm .* 843\.0 s later\.$/);
    // Two consecutive events are separate incidents.
    const paused: JournalEntry = [
      903_500,
      A,
      "VM_PAUSED",
      "vm1 was paused by somebody.",
      of("vm1", { held: true }),
    ];
    expect(why(journal(4, [...entries, paused]))).toMatch(/vm1 was paused by somebody\. $/);
    const ended: JournalEntry = [904_000, A, "VM_ENDED", "vm1 was killed.", of("vm1")];
    expect(why(journal(4, [...entries, ended]))).not.toContain("runs on");
    const moving: JournalEntry = [910_000, A, "VM_MOVING", "vm1 is live-migrated.", of("vm1", { to: 2 })];
    const broken: JournalEntry = [
      911_000,
      A,
      "VM_MOVE_FAILED",
      "The move of vm1 was broken off.",
      of("vm1", { to: 2 }),
    ];
    expect(why(journal(4, [...entries, moving, broken]))).toContain("was broken off");
  });
});
