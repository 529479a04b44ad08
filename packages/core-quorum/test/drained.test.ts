import { beforeEach, describe, expect, it } from "vitest";
import { changeOfHealth, DRAINED } from "../src/health.ts";
import { buildQuorumMessage } from "../src/index.ts";
import { TestCluster } from "./test-cluster.ts";

describe("a drained host", () => {
  let cluster: TestCluster;
  const drain = (node: number) => {
    const hostProblem = {
      code: "NODE_DRAINED" as const,
      message: `Node ${node} is drained.`,
      refusesWrites: false,
    };
    cluster.give(node, { kind: "health", hostProblem });
  };
  beforeEach(() => {
    cluster = new TestCluster([
      { id: 2, prio: 99 },
      { id: 4, prio: 100 },
      { id: 8, prio: 98 },
    ]);
    cluster.start();
    cluster.runUntil(() => cluster.masters()[0] === 4, 5000);
    cluster.run(5000);
  });

  it("lets a lower-ranked node take over without delay when the master dies", () => {
    drain(2);
    cluster.run(1000);
    cluster.kill(4);
    cluster.runUntil(() => cluster.masters().length === 1 && cluster.masters()[0] !== 4, 1500);
    expect(cluster.masters()).toEqual([8]);
  });

  it("becomes master when no other node can, and hands over to the first that becomes eligible", () => {
    drain(2);
    drain(8);
    cluster.run(1000);
    cluster.kill(4);
    cluster.runUntil(() => cluster.masters()[0] === 2, 5000);
    const { problems } = buildQuorumMessage(cluster.core(8), cluster.nowUs);
    expect(problems.map(({ code }) => code)).not.toContain("MASTER_UNABLE");
    cluster.give(8, { kind: "health", hostProblem: null });
    cluster.runUntil(() => cluster.masters()[0] === 8, 10_000);
    cluster.run(10_000);
    expect(cluster.masters()).toEqual([8]);
  });

  it("hands over if it is master", () => {
    drain(4);
    cluster.runUntil(() => cluster.masters()[0] === 2, 10_000);
  });

  it("is not reported as healthy again when the drain ends, because it was never unhealthy", () => {
    const drained = { code: DRAINED, message: "Node 4 is drained.", refusesWrites: false } as const;
    expect(changeOfHealth(drained, null)).toEqual({
      code: "HOST_WELL",
      message: expect.stringContaining("drained"),
    });
    expect(changeOfHealth(drained, null)?.message).not.toContain("healthy");
  });
});
