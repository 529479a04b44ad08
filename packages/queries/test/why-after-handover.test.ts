/** Node 2 hands the master role to node 4, which then loses its power. Its journal cannot be read, and node 8 takes over. */
import { describe, expect, it } from "vitest";
import { incidentsOf } from "../src/incidents/incidents.ts";
import { explain, type Journal } from "../src/index.ts";
import {
  chooseIncidentView,
  journal,
  type JournalEntry,
  M,
  master,
  peer,
  Q,
  role,
  SLAVE,
} from "./journal-fixture.ts";

const HANDOVER_MS = 60_000;

function survivors(diesAfterMs: number, tokenMs: number): [Journal, Journal] {
  const missedMs = HANDOVER_MS + diesAfterMs + tokenMs;
  const order = { ...role("master", "slave", 1), facts: { node: 4, term: 1 } };
  const removal = { event: "quorum.node_removed", facts: { node: 4 } } as const;
  const both: JournalEntry[] = [
    [HANDOVER_MS + 30, Q, "VOTED", "Voted for node 4.", { facts: { term: 2, releasedBy: 2 } }],
    [HANDOVER_MS + 50, Q, "MASTER_KNOWN", "Node 4 is master of term 2.", master(null, 4, 2)],
    [missedMs, M, "silent", "Node 4 is silent.", peer(4, "failed", { silentMs: tokenMs })],
    [missedMs + 10, Q, "MASTER_UNKNOWN", "No master is known.", master(4, null, 2)],
    [missedMs + 101, Q, "MASTER_KNOWN", "Node 8 is master of term 3.", master(null, 8, 3)],
  ];
  return [
    journal(2, [
      [1000, Q, "MASTER", "Master of term 1.", role("suspended", "master", 1)],
      [HANDOVER_MS, Q, "MOVE_ORDERED", "An operator requested a handover to node 4.", order],
      ...both,
    ]),
    journal(8, [
      ...SLAVE,
      ...both,
      [missedMs + 100, Q, "MASTER", "Master of term 3.", role("slave", "master", 3)],
      [missedMs + 102, Q, "NODE_SILENT", "Node 4 has sent no heartbeat.", removal],
    ]),
  ];
}

describe.each([
  [100, 300],
  [100, 1000],
  [2000, 1000],
  [2000, 3000],
])("a host that dies %i ms after a handover to it, at token %i", (diesAfterMs, tokenMs) => {
  const [old, newest] = survivors(diesAfterMs, tokenMs);

  it("has an incident of its own", () => {
    expect(incidentsOf([...old.rows, ...newest.rows]).slice(0, 2)).toMatchObject([
      { kind: "loss", hosts: [4] },
      { kind: "handover" },
    ]);
  });

  it.each([{ kind: "last" }, { kind: "node", node: 4 }, { kind: "term", term: 3 }] as const)(
    "is not explained by the handover on any host: $kind",
    (target) => {
      const views = [chooseIncidentView(old, [newest], target), chooseIncidentView(newest, [old], target)];
      const causes = views.map((view) => view && explain(view.rows, view.headline).cause?.kind);
      expect(causes).toEqual(["peer-silent", "peer-silent"]);
    },
  );
});
