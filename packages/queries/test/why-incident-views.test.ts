import { Views } from "../src/why/incident-views.ts";
import { historyOf } from "../src/why/journal.ts";
import { describe, expect, it } from "vitest";
import {
  A,
  chooseIncidentView,
  journal,
  LOST,
  M,
  MASTER,
  master,
  peer,
  role,
  S,
  SLAVE,
  type JournalEntry,
  WALL_MS,
  WON,
} from "./journal-fixture.ts";

const SILENT: JournalEntry = [
  61_000,
  M,
  "silent",
  "Node 2 has been silent for 1000 ms.",
  peer(2, "failed", { silentMs: 1000 }),
];
const FLUSHED: JournalEntry = [90_000, A, "TABLES_LOST", "The table ip quorate is missing."];

describe("the journal that explains an incident", () => {
  it("is another host's if only that host noticed the latest incident", () => {
    const own = journal(4, [...SLAVE, SILENT, ...WON]);
    const other = journal(8, [...SLAVE, FLUSHED]);
    expect(chooseIncidentView(own, [other], { kind: "last" })).toMatchObject({
      node: 8,
      headline: { code: "TABLES_LOST" },
    });
    expect(chooseIncidentView(own, [journal(8, SLAVE)], { kind: "last" })).toMatchObject({
      node: 4,
      newMaster: null,
    });
    const then = { kind: "time", atMs: WALL_MS + 61_000 } as const;
    expect(chooseIncidentView(own, [other], then)).toMatchObject({ node: 4 });
  });

  it("is this host's if another one only saw it fall silent, and the new master is named", () => {
    const own = journal(2, [...MASTER, [60_500, A, "CARRIER", "The link of vmbr0 is down."], ...LOST]);
    const newMaster = journal(4, [...SLAVE, SILENT, ...WON]);
    expect(chooseIncidentView(own, [newMaster], { kind: "last" })).toMatchObject({ node: 2, newMaster: 4 });
  });

  it("is not that of a host that has returned, if another host saw it fail", () => {
    const own = journal(4, [...SLAVE, SILENT, ...WON]);
    const back = journal(
      2,
      [
        [95_000, S, "node_start", "Node 2 of C was started.", { event: "node.node_started", new: "running" }],
        [
          96_000,
          "quorum-evaluator",
          "SLAVE",
          "Node 4 is master, and this node follows it.",
          role("suspended", "slave", 2),
        ],
      ],
      "1111111111111111",
    );
    expect(chooseIncidentView(own, [back], { kind: "last" })).toMatchObject({
      node: 4,
      headline: { code: "MASTER" },
    });
  });

  it("lists what several hosts saw once, and each later incident separately", () => {
    const own = journal(4, [...SLAVE, SILENT, ...WON]);
    const other = journal(8, [...SLAVE, SILENT, FLUSHED, [99_000, A, "TABLES_LOST", "Again."]]);
    const codes = new Views(historyOf([own, other])).all(55).map(({ headline }) => headline.code);
    expect(codes).toEqual(["MASTER_KNOWN", "MASTER", "TABLES_LOST", "TABLES_LOST"]);
  });

  it("can be another host's even if its rows begin in the middle of a boot", () => {
    const newMaster = journal(4, [SILENT, ...WON]);
    const own = journal(8, SLAVE);
    expect(chooseIncidentView(own, [newMaster], { kind: "last" })).toMatchObject({
      node: 4,
      headline: { code: "MASTER" },
    });
  });

  it("is, for a term, that of a host that saw it begin, and not of one that joined it later", () => {
    const own = journal(4, [...SLAVE, SILENT, ...WON]);
    const back = journal(
      2,
      [[99_000, "quorum-evaluator", "MASTER_KNOWN", "Node 4 is master of term 2.", master(null, 4, 2)]],
      "1111111111111111",
    );
    expect(chooseIncidentView(own, [back], { kind: "term", term: 2 })).toMatchObject({ node: 4 });
  });
});
