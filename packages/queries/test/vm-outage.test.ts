import { expect, it } from "vitest";
import { outagesIn } from "../src/why/outages.ts";
import { A, journal, type JournalEntry, M, peer } from "./journal-fixture.ts";

const at = (ms: number, code: string, node?: number): JournalEntry => [
  ms,
  A,
  code,
  code,
  { facts: { vm: "web", ...(node !== undefined && { node }) } },
];

/** Node 2 falls silent at 60 s. Node 4 is master. */
function outagesOf(onNode2: JournalEntry[], onNode4: JournalEntry[], onNode8: JournalEntry[] = []) {
  const master = journal(4, [
    [61_000, M, "SILENT", "Silent.", peer(2, "lost", { silentMs: 1000 })],
    at(61_100, "VM_WAITS_FOR_HOST", 2),
    ...onNode4,
  ]).rows;
  const [silence, decision] = master;
  if (silence === undefined || decision === undefined) throw new Error("no wait");
  const journals = [journal(2, onNode2).rows, master, journal(8, onNode8).rows];
  return outagesIn({ decision, cause: { kind: "peer-silent", phrase: "", rows: [silence] } }, journals);
}

const RESTART = [at(80_000, "VM_STARTED"), at(81_000, "VM_REACHABLE")];
const FAILED_ON_8 = at(72_000, "VM_FAILED", 8);

it("does not end a VM's downtime at a start that its host began as it was lost", () => {
  expect(outagesOf([at(60_500, "VM_STARTED")], RESTART)).toEqual([{ what: "vm", name: "web", ms: 21_000 }]);
});

it("does not end a VM's downtime at a start that failed", () => {
  const start = [at(70_000, "VM_STARTED")];
  expect(outagesOf([], [FAILED_ON_8, ...RESTART], start)).toEqual([{ what: "vm", name: "web", ms: 21_000 }]);
  expect(outagesOf([], [FAILED_ON_8], start)).toEqual([]);
});

it("ends a VM's downtime when it runs, although it fails afterwards", () => {
  const run = [at(70_000, "VM_STARTED"), at(71_000, "VM_REACHABLE")];
  expect(outagesOf([], [FAILED_ON_8, ...RESTART], run)).toEqual([{ what: "vm", name: "web", ms: 11_000 }]);
});
