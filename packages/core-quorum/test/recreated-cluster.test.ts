import { describe, expect, it } from "vitest";
import { initialState } from "../src/index.ts";
import { makeConfig, refOf, TestCluster } from "./test-cluster.ts";

const NODES = [
  { id: 2, prio: 99 },
  { id: 4, prio: 100 },
  { id: 8, prio: 98 },
];

/**
 * A re-created cluster in which each actuator remembers a mastership of the old one, which outlives the state
 * directory.
 */
function restarted(knownTerm: number): TestCluster {
  const cluster = new TestCluster(NODES);
  const config = makeConfig(NODES, 2);
  for (const member of cluster.members.values()) {
    member.durable = initialState(config, refOf(config, 0), member.id, knownTerm);
    member.report = { term: 8, generation: 5 };
  }
  cluster.start(2, 4);
  return cluster;
}

/** Whether the master's actuator has accepted the grant of the master's term. */
function isServed(cluster: TestCluster): boolean {
  const [master] = cluster.masters();
  if (master === undefined) return false;
  const { wonTerm, durable } = cluster.core(master);
  return wonTerm === durable.term && cluster.member(master).report.term === wonTerm;
}

describe("a cluster that is re-created on hosts that remember an older one", () => {
  it("continues above every term that these hosts and the lost ones have known", () => {
    const cluster = restarted(8);
    cluster.runUntil(() => isServed(cluster), 3000);
    const [master = 0] = cluster.masters();
    expect(cluster.core(master).wonTerm).toBe(1009);
    expect(cluster.codes(master)).not.toContain("TERM_LIFTED");
  });

  it("raises its term above one that only the master's actuator knows", () => {
    const cluster = restarted(0);
    const afterMs = cluster.runUntil(() => isServed(cluster), 3000);
    const [master = 0] = cluster.masters();
    expect(cluster.core(master).wonTerm).toBe(9);
    expect(cluster.codes(master).filter((code) => code === "TERM_LIFTED")).toHaveLength(1);
    // One election and one raised term were enough, and the lease never lapsed.
    expect(cluster.codes(master).filter((code) => code === "ELECTED")).toHaveLength(2);
    expect(cluster.codes(master)).not.toContain("MASTERSHIP_OVER");
    expect(afterMs).toBeLessThan(2000);
  });

  it("readmits a node that remembers a higher term than the master", () => {
    const cluster = restarted(0);
    cluster.member(4).report = { term: 0, generation: 0 };
    cluster.start(8);
    cluster.run(3000);
    const [master] = cluster.masters();
    expect(master).toBe(4);
    const others = [4, 8];
    for (const id of others) cluster.member(id).deafTo.add(2);
    cluster.runUntil(() => cluster.core(4).durable.view.members.length === 2, 3000);
    for (const id of others) cluster.member(id).deafTo.clear();
    cluster.runUntil(() => cluster.core(4).durable.view.members.length === 3, 5000);
  });
});
