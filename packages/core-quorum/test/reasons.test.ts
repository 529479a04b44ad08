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

function why(cluster: TestCluster, id: number) {
  return buildQuorumMessage(cluster.core(id), cluster.nowUs).reason;
}

/** Matches a message that repeats what keeps the node from standing for election. */
function standBlockerOf(cluster: TestCluster, id: number): unknown {
  return expect.stringContaining(cluster.core(id).standBlocker?.message ?? expect.unreachable());
}

describe("the reason that a node gives for its state", () => {
  test("a master whose lease expired does not claim to wait for itself", () => {
    const cluster = settled();
    cluster.kill(2);
    cluster.kill(8);
    cluster.runUntil(() => cluster.masters().length === 0, 1500);
    expect(why(cluster, 4)).toMatchObject({ code: "NO_LEASE", message: expect.stringMatching(/term 1\b/) });
  });

  test("a suspended node reports that it has no lease, and what keeps it from standing", () => {
    const cluster = settled();
    cluster.kill(2);
    cluster.kill(4);
    cluster.run(2500);
    expect(cluster.core(8).standBlocker).toMatchObject({
      code: "NO_QUORUM",
      message: expect.stringMatching(/\b1\b.*\b2\b/),
    });
    expect(why(cluster, 8)).toMatchObject({ code: "NO_QUORUM", message: standBlockerOf(cluster, 8) });
  });

  test("a member without a master reports that automatic failover is off", () => {
    const cluster = settled();
    expect(why(cluster, 2)).toMatchObject({ code: "SLAVE", facts: { follows: 4 } });
    for (const id of [2, 8])
      cluster.give(id, { kind: "disarmed", disarmed: true, until: "2030-01-01T00:00:00Z" });
    cluster.kill(4);
    cluster.run(2500);
    expect(why(cluster, 2)).toMatchObject({ code: "DISARMED", message: standBlockerOf(cluster, 2) });
  });

  test("an ordered handover gives the reason of the order", () => {
    const cluster = settled();
    expect(cluster.give(4, { kind: "move", target: 8 })).toBeNull();
    expect(cluster.core(4).closing).not.toBeNull();
    expect(why(cluster, 4).message).toContain("node 8");
  });
});

test("a change of the token is not described as a change of votes", () => {
  const cluster = settled();
  cluster.store(4, 4, { ...makeConfig(three), configVersion: 2, tokenMs: 900 });
  const stored = cluster.reasons.findLast(({ reason }) => reason.code === "CONFIG_STORED");
  expect(stored?.reason).toMatchObject({ message: expect.stringContaining("token"), facts: { joint: true } });
  expect(stored?.reason.message).not.toContain("votes");
});
