import { expect, it } from "vitest";
import { TestCluster } from "./test-cluster.ts";

it("a master whose disk has refused its first view creates it later, and removes a dead node", () => {
  const cluster = new TestCluster([1, 2, 3].map((id) => ({ id, prio: 100 - id })));
  cluster.start();
  cluster.runUntil(() => cluster.codes(1).includes("STANDING"), 5000);
  const saved = cluster.core(1).durable;
  // Nothing is sent of a step that cannot be stored.
  cluster.loses = (from) => from === 1;
  cluster.runUntil(() => cluster.codes(1).includes("ELECTED"), 100);
  const hostProblem = { code: "DISK_REFUSED", message: "No space is left.", refusesWrites: true } as const;
  cluster.give(1, { kind: "health", hostProblem, saved });
  expect(cluster.core(1)).toMatchObject({ wonTerm: 1, durable: { view: { term: 0 } } });
  cluster.give(1, { kind: "health", hostProblem: null });
  cluster.loses = () => false;
  cluster.run(1000);
  cluster.kill(3);
  cluster.run(2500);
  expect(cluster.masters()).toEqual([1]);
  expect(cluster.core(2).durable.view).toMatchObject({ term: 1, members: [{ node: 1 }, { node: 2 }] });
});
