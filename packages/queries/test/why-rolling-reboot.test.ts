import { describe, expect, it } from "vitest";
import { listedIncidents } from "../src/why/incident-list.ts";
import { A, journal, type JournalEntry, M, MASTER, peer, Q, role, S, SLAVE } from "./journal-fixture.ts";

const removal = (node: number) => ({ event: "quorum.node_removed", facts: { node } }) as const;
const REBOOTED = journal(8, [
  ...SLAVE,
  [62_000, S, "ROLLING_REBOOT", "This host is being rebooted.", { facts: { step: "ordered" } }],
  [63_000, S, "signal", "Node 8 is being stopped.", { event: "node.node_stopped" }],
  [63_050, A, "HOST_LEAVING", "This host is being stopped."],
  [63_200, Q, "OUT", "Dropped out.", role("slave", "suspended", 1)],
]);
const LEAVES: JournalEntry = [63_100, Q, "NODE_LEAVES", "Node 8 leaves.", removal(8)];
const DRAIN: JournalEntry[] = [
  [60_000, "config-distributor", "operator_drain", "Drained.", { event: "config.config_proposed" }],
];
const HANDOVER: JournalEntry[] = [
  [57_000, Q, "MOVE_ORDERED", "An operator requested a handover."],
  [57_100, Q, "MASTER", "Master of term 2.", role("slave", "master", 2)],
];
const causes = (entries: JournalEntry[]) =>
  listedIncidents(journal(4, [...MASTER, ...entries]), [REBOOTED], 10).map(({ summary }) => summary.cause);

describe("a rolling reboot", () => {
  it("lists a host's reboot once", () => {
    expect(causes([...DRAIN, LEAVES])).toEqual(["Node 8 is being stopped."]);
  });

  it("does not call the planned stop a suspension", () => {
    const [incident] = listedIncidents(journal(4, [...MASTER, ...DRAIN, LEAVES]), [REBOOTED], 10);
    expect(incident?.summary.effect).toBe("Node 8 left the cluster.");
  });

  it("lists it once after a handover", () => {
    expect(causes([...HANDOVER, ...DRAIN, LEAVES]).slice(1)).toEqual(["Node 8 is being stopped."]);
  });

  it("does not hide the failure of another host", () => {
    const found = causes([
      ...DRAIN,
      LEAVES,
      [68_000, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1000 })],
      [68_100, Q, "NODE_SILENT", "Silent.", removal(2)],
    ]);
    expect(found.at(-1)).toContain("Node 2 stopped responding");
  });
});

describe("the removal of a node from the list", () => {
  it("is stated once", () => {
    const message = "Node 8 was removed from the node list.";
    const own = journal(4, [...MASTER, [63_100, Q, "NODE_UNLISTED", message, removal(8)]]);
    const incident = listedIncidents(own, [], 10).at(-1);
    expect(incident?.summary).toEqual({ cause: message, effect: "No downtime is recorded." });
    expect(incident?.sentence.match(/was removed/g)).toHaveLength(1);
  });
});

describe("a stop that waits long for the VMs", () => {
  const ASKED = "This node was asked to stop.";
  const summaryOf = (entries: JournalEntry[]) => {
    const stop: JournalEntry = [30_000, S, "signal", "Being stopped.", { event: "node.node_stopped" }];
    return listedIncidents(journal(8, [...SLAVE, stop, ...entries]), [], 10).at(-1)?.summary;
  };
  const OUT: JournalEntry = [63_200, Q, "OUT", "Dropped out.", role("slave", "suspended", 1)];

  it("is not blamed on the NATS server that it stops", () => {
    const summary = summaryOf([
      [63_000, Q, "DRAIN_ORDERED", ASKED, { event: "quorum.drain_requested" }],
      OUT,
      [63_500, S, "BUS_AWAY", "No answer."],
    ]);
    expect(summary).toEqual({ cause: "Node 8 was asked to stop.", effect: "Node 8 left the cluster." });
  });

  it("does not hide a NATS server that fails meanwhile", () => {
    expect(summaryOf([[62_000, Q, "BUS_AWAY", "No answer."], OUT])).toEqual({
      cause: expect.stringContaining("NATS server"),
      effect: "Node 8 was suspended.",
    });
  });
});
