import { expect, it } from "vitest";
import { listedIncidents } from "../src/index.ts";
import { journal, LOST, M, MASTER, peer, Q, role, S, SLAVE, why } from "./journal-fixture.ts";

it("a stall explains what happened while it lasted, however late it is recorded, and nothing before it", () => {
  const causeWith = (lateMs: number) =>
    why([...MASTER, ...LOST, [64_200, M, "PROCESS_FROZEN", "Frozen.", { facts: { lateMs } }]])?.cause?.kind;
  expect(causeWith(3900)).toBe("processes-frozen");
  expect(causeWith(2000)).toBeUndefined();
});

it("the kill of all processes of a host, and their start, are one incident", () => {
  const master = journal(4, [
    ...MASTER,
    [61_000, M, "silent", "Silent.", peer(8, "failed", { silentMs: 1000 })],
    [61_010, Q, "NODE_SILENT", "Silent.", { event: "quorum.node_removed", facts: { peer: 8 } }],
    [68_000, Q, "NODE_READMITTED", "Back.", { event: "quorum.node_admitted", facts: { peer: 8 } }],
  ]);
  const killed = journal(8, [
    ...SLAVE,
    [
      63_000,
      S,
      "node_start_after_kill",
      "Node 8 was killed.",
      { event: "node.node_started", new: "running" },
    ],
    [63_500, Q, "SILENT", "Silent.", role(null, "suspended", 1)],
    [68_100, Q, "SLAVE", "Follows.", role("suspended", "slave", 1)],
  ]);
  for (const listed of [listedIncidents(master, [killed], 10), listedIncidents(killed, [master], 10)])
    expect(listed).toMatchObject([{ hosts: [8], summary: { cause: "Node 8 was killed." } }]);
});

it("a kill soon after the cluster's start is not taken for a part of that start", () => {
  const killed = journal(8, [
    ...SLAVE,
    [6000, S, "node_start_after_kill", "Node 8 was killed.", { event: "node.node_started", new: "running" }],
  ]);
  expect(listedIncidents(journal(4, MASTER), [killed], 10)).toMatchObject([
    { hosts: [8], cause: "process-killed" },
  ]);
});
