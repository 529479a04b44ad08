import { describe, expect, it } from "vitest";
import { buildQuorumMessage } from "../src/index.ts";
import { TestCluster } from "./test-cluster.ts";

const THREE = [
  { id: 2, prio: 99 },
  { id: 4, prio: 100 },
  { id: 8, prio: 98 },
];

/** A cluster in which node 4 is master and all nodes reach each other. */
function settled(nodes: readonly { id: number; prio: number }[] = THREE): TestCluster {
  const cluster = new TestCluster(nodes);
  cluster.sides = [nodes.map(({ id }) => id)];
  cluster.start();
  cluster.runUntil(() => cluster.masters()[0] === 4, 5000);
  cluster.run(5000);
  return cluster;
}

describe("a master that the others do not reach on the network of the cluster address", () => {
  it("hands over at once to a node that they reach, and does not get the role back", () => {
    const cluster = settled();
    cluster.sides = [[2, 8], [4]];
    cluster.runUntil(() => cluster.masters()[0] === 2, 150);
    expect(cluster.codes(4)).toContain("NOT_REACHED");
    expect(buildQuorumMessage(cluster.core(4), cluster.nowUs).problems).toContainEqual({
      code: "NOT_REACHED",
      message: expect.stringMatching(/vmbr0.*10\.0\.0\.100.*\b2\b.*\b8\b/),
    });
    expect(cluster.give(2, { kind: "move", target: 4 })).toMatchObject({ code: "UNSAFE" });
    for (let flap = 0; flap < 5; flap += 1) {
      cluster.sides = [[2, 4, 8]];
      cluster.run(3000);
      cluster.sides = [[2, 8], [4]];
      cluster.run(3000);
    }
    expect(cluster.masters()).toEqual([2]);
    expect(cluster.reasons.filter(({ reason }) => reason.code === "ELECTED")).toHaveLength(2);
  });

  it.each([
    ["the switch is gone", [[2], [4], [8]], []],
    ["a slave is the one that is apart", [[2, 4], [8]], []],
    ["the others are of a version that does not say whom it reaches", [[4]], [2, 8]],
    ["one of the others may be on its side", [[2, 8], [4]], [10]],
  ])("keeps the role when no host is certain to do better: %s", (_, sides, unknown) => {
    const cluster = settled();
    Object.assign(cluster, { sides, unknown });
    cluster.run(60_000);
    expect(cluster.masters()).toEqual([4]);
    expect(cluster.codes(4)).not.toContain("NOT_REACHED");
  });

  it("hands over only to a better-placed node, whatever its rank", () => {
    const cluster = settled([...THREE, { id: 10, prio: 10 }, { id: 12, prio: 9 }]);
    cluster.sides = [
      [8, 10, 12],
      [2, 4],
    ];
    cluster.runUntil(() => cluster.masters()[0] === 8, 150);
  });

  it("hands over to a node that was tried before, once its network has worked for five tokens", () => {
    const cluster = settled();
    const all = [2, 4, 8];
    let master = 4;
    for (const next of [2, 4, 2, 4]) {
      // The same two ports fail in turn. Node 8 has a fault of its own.
      cluster.member(8).able = false;
      cluster.sides = [all.filter((node) => node !== master), [master]];
      cluster.runUntil(() => cluster.masters()[0] === next, 150);
      cluster.sides = [all];
      cluster.run(2000);
      cluster.sides = [all.filter((node) => node !== next), [next]];
      cluster.run(1000);
      expect(cluster.masters()).toEqual([next]);
      cluster.sides = [all];
      cluster.run(3000);
      master = next;
    }
  });

  it("still becomes master, after a delay, when no other node can", () => {
    const cluster = settled();
    cluster.sides = [[2, 4], [8]];
    cluster.run(500);
    cluster.member(2).able = false;
    cluster.run(500);
    cluster.kill(4);
    cluster.runUntil(() => cluster.masters().length === 1, 3500);
  });
});
