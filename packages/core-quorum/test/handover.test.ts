import { describe, expect, it } from "vitest";
import { ledByFour, makeConfig, type TestCluster } from "./test-cluster.ts";

const NODES = [
  { id: 2, prio: 99 },
  { id: 4, prio: 100 },
  { id: 8, prio: 98 },
];

/** Orders a handover to node 8, and returns how many milliseconds it takes. */
function move(cluster: TestCluster, limitMs = 5000): number {
  expect(cluster.give(4, { kind: "move", target: 8 })).toBeNull();
  return cluster.runUntil(() => cluster.masters()[0] === 8, limitMs);
}

describe("a handover", () => {
  it("survives the loss of any one voter state without waiting for a timeout", () => {
    for (let lost = 0; lost < 40; lost += 1) {
      const cluster = ledByFour();
      let count = 0;
      cluster.loses = () => count++ === lost;
      expect({ lost, late: move(cluster) > 100 }).toEqual({ lost, late: false });
    }
  });

  it("does not wait when a voter hears the successor's request before the release", () => {
    const cluster = ledByFour();
    // Node 4 releases the term and disappears, so the vote must come from node 2, which hears the release last.
    cluster.loses = (from, to) => from === 4 && to === 2;
    expect(cluster.give(4, { kind: "move", target: 8 })).toBeNull();
    cluster.runUntil(() => cluster.codes(8).includes("STANDING"), 200);
    const release = cluster.member(4).ballots.at(-1);
    cluster.kill(4);
    cluster.run(20);
    expect(cluster.masters()).toEqual([]);
    if (release === undefined) throw new Error("nothing sent");
    cluster.give(2, { kind: "heard", ballot: release, receivedAtUs: cluster.nowUs, stateSinceUs: 0 });
    expect(cluster.codes(2).at(-1)).toBe("VOTED");
    expect(cluster.runUntil(() => cluster.masters()[0] === 8, 100)).toBeLessThanOrEqual(5);
  });

  it("tolerates a disk that takes longer to persist the vote than a candidacy lasts", () => {
    const cluster = ledByFour();
    cluster.member(8).diskMs = 350;
    // There are two writes, one to stand and one on winning.
    expect(move(cluster)).toBeLessThan(900);
    expect(cluster.codes(8)).not.toContain("ELECTION_LOST");
  });

  it("is refused while the successor has the revision only under an earlier term", () => {
    const cluster = ledByFour();
    const next = makeConfig(NODES, 2);
    for (const id of [2, 4, 8]) cluster.store(id, 4, next);
    cluster.run(500);
    const behind = cluster.core(8).durable.stored;
    const core = cluster.core(4);
    core.durable = { ...core.durable, stored: { ...behind, term: behind.term + 1 } };
    core.configStoreRef = core.durable.stored;
    expect(cluster.give(4, { kind: "move", target: 8 })?.code).toBe("UNSAFE");
  });

  it("for a slowly starting service goes to each host once, and each further host gets twice the time", () => {
    const cluster = ledByFour();
    /** Reports the master's service as slow after `ms`, and returns how much longer that node stays master. */
    const leadsOnFor = (ms: number) => {
      cluster.run(ms);
      const [master] = cluster.masters();
      Object.assign(cluster.member(master ?? 0), { able: false, inability: "SERVICE_SLOW" });
      return cluster.runUntil(() => cluster.masters().some((id) => id !== master), 15_000);
    };
    expect(leadsOnFor(0)).toBeLessThan(500);
    const second = leadsOnFor(3000);
    expect(second).toBeGreaterThan(2900);
    expect(second).toBeLessThan(3500);
    // Every node has been tried by now.
    expect(() => leadsOnFor(1000)).toThrow("not reached");
  });
});
