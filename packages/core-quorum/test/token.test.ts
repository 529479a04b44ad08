import { describe, expect, it } from "vitest";
import { makeConfig, TestCluster } from "./test-cluster.ts";

const NODES = [
  { id: 1, prio: 30 },
  { id: 2, prio: 20 },
  { id: 3, prio: 10 },
];

describe("a change of the token", () => {
  for (const tokenMs of [2000, 10_000]) {
    it(`from 1000 to ${tokenMs} ms: the last node to learn of it promises for as long as its voter states claim`, () => {
      const cluster = new TestCluster(NODES);
      cluster.start();
      cluster.runUntil(() => cluster.masters().length === 1, 10_000);
      cluster.run(3000);
      expect(cluster.masters()).toEqual([1]);
      for (const { id } of NODES) cluster.store(id, 1, makeConfig(NODES, 1, 1000));
      cluster.run(500);
      const longer = makeConfig(NODES, 2, tokenMs);
      cluster.store(1, 1, longer);
      cluster.store(2, 1, longer);
      cluster.run(tokenMs * 1.01 + 500);
      expect(cluster.core(1).durable.jointWith).toEqual([]);

      const cut = new Set(["1-2", "2-1"]);
      cluster.loses = (from, to) => cut.has(`${from}-${to}`);
      cluster.run(tokenMs * 0.95);
      // Node 3 hears the master one last time, stores the revision, and then answers with the longer token.
      const heardUs = () => cluster.core(3).peers.get(1)?.receivedAtUs;
      const before = heardUs();
      cluster.runUntil(() => heardUs() !== before, 10_000);
      cut.add("1-3");
      cluster.run(5);
      cluster.store(3, 1, longer);
      for (let ms = 0; ms < 3 * tokenMs; ms += 1) {
        cluster.run(1);
        expect(cluster.masters().length).toBeLessThanOrEqual(1);
      }
    });
  }
});
