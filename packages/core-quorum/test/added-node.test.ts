import { expect, test } from "vitest";
import { initialState } from "../src/index.ts";
import { makeConfig, refOf, TestCluster } from "./test-cluster.ts";

const NODES = [1, 2, 3, 4].map((id) => ({ id, prio: 50 - id }));

/** Node 4 was added, and alone has the newest revision. Node 3 has not stored the addition. No node runs yet. */
function afterAddition(): TestCluster {
  const cluster = new TestCluster(NODES);
  const stateOf = (id: number, count: number, version: number) => {
    const config = makeConfig(NODES.slice(0, count), version);
    return initialState(config, refOf(config, 0), id);
  };
  const behind = stateOf(3, 3, 1);
  cluster.member(2).durable = { ...stateOf(2, 4, 2), jointWith: [behind.voters] };
  cluster.member(3).durable = behind;
  cluster.member(4).durable = { ...stateOf(4, 4, 3), jointWith: [behind.voters] };
  return cluster;
}

function elected(): TestCluster {
  const cluster = afterAddition();
  cluster.start(2, 3, 4);
  cluster.runUntil(() => cluster.masters().length > 0, 5000);
  return cluster;
}

test("a node gives its vote and a master lease to a new node, but no node lease until it lists it", () => {
  const cluster = elected();
  cluster.run(5000);
  expect(cluster.masters()).toEqual([4]);
  expect(cluster.core(4).grantedBy.has(3)).toBe(false);
  cluster.store(4, 4, makeConfig(NODES, 3));
  cluster.store(3, 4, makeConfig(NODES, 3));
  cluster.run(1000);
  expect(cluster.core(4).grantedBy.has(3)).toBe(true);
});

test("an election during a joint change names each voter once", () => {
  const won = elected().reasons.find(({ reason }) => reason.code === "ELECTED");
  expect(won?.reason.facts?.voters).toBe("2 3");
});

test("a missing quorum during a joint change is counted in the electorate that lacks it", () => {
  const cluster = afterAddition();
  const pair = makeConfig(NODES.slice(0, 2));
  cluster.member(4).durable.jointWith = [initialState(pair, refOf(pair, 0), 1).voters];
  cluster.start(2, 3, 4);
  cluster.run(3000);
  expect(cluster.core(4).standBlocker?.message).toContain("Reachable votes: 1, needed: 2.");
});
