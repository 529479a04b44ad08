import { describe, expect, test } from "vitest";
import { buildQuorumMessage } from "../src/outgoing.ts";
import { makeConfig, TestCluster } from "./test-cluster.ts";

const three = [
  { id: 2, prio: 99 },
  { id: 4, prio: 100 },
  { id: 8, prio: 98 },
];

function settled(): TestCluster {
  const cluster = new TestCluster(three);
  cluster.start();
  cluster.runUntil(() => cluster.masters()[0] === 4, 4000);
  for (const { id } of three) cluster.store(id, 4, cluster.config);
  cluster.run(1500);
  return cluster;
}

function why(cluster: TestCluster, id: number): string {
  return buildQuorumMessage(cluster.core(id), cluster.nowUs).reason.message;
}

describe("the reason that a node gives for its state", () => {
  test("a master whose lease expired does not claim to wait for itself", () => {
    const cluster = settled();
    cluster.kill(2);
    cluster.kill(8);
    cluster.runUntil(() => cluster.masters().length === 0, 1500);
    expect(why(cluster, 4)).toBe("The master lease of term 1 expired: no quorum answers this master.");
  });

  test("a suspended node reports that it has no lease, and what keeps it from standing", () => {
    const cluster = settled();
    cluster.kill(2);
    cluster.kill(4);
    cluster.run(2500);
    expect(why(cluster, 8)).toBe(
      "No quorum has confirmed this node lately. " +
        "Votes within reach: 1, needed: 2. A node that has lost its stored votes has none.",
    );
  });

  test("a member without a master reports that automatic failover is off", () => {
    const cluster = settled();
    expect(why(cluster, 2)).toBe("Node 4 is master, and this node follows it.");
    for (const id of [2, 8])
      cluster.give(id, { kind: "disarmed", disarmed: true, until: "2030-01-01T00:00:00Z" });
    cluster.kill(4);
    cluster.run(2500);
    expect(why(cluster, 2)).toBe(
      "A master has to be elected. Automatic failover is off: only the last master, or a node that it names, may become master.",
    );
  });

  test("an ordered handover gives the reason of the order", () => {
    const cluster = settled();
    expect(cluster.give(4, { kind: "move", target: 8 })).toBeNull();
    expect(cluster.core(4).closing).not.toBeNull();
    expect(why(cluster, 4)).toContain("node 8");
  });
});

test("a change of the token is not described as a change of votes", () => {
  const cluster = settled();
  cluster.store(4, 4, { ...makeConfig(three), configVersion: 2, tokenMs: 900 });
  const stored = cluster.reasons.findLast(({ reason }) => reason.code === "CONFIG_STORED");
  expect(stored?.reason.message).toContain("It changes the token, so the old quorum has to agree as well");
});
