import { describe, expect, it } from "vitest";
import { TestCluster } from "./test-cluster.ts";

const TOKEN_MS = 1000;

function settled(): TestCluster {
  const cluster = new TestCluster([
    { id: 1, prio: 30 },
    { id: 2, prio: 20 },
    { id: 3, prio: 10 },
  ]);
  cluster.start();
  cluster.runUntil(() => cluster.masters().length === 1, 4000);
  cluster.run(3000);
  return cluster;
}

/**
 * Restarts this node's evaluator from its stored state, and returns the list that collects the new process's grants.
 */
function restart(cluster: TestCluster, id: number) {
  cluster.kill(id);
  const { grants } = cluster.member(id);
  grants.length = 0;
  cluster.start(id);
  return grants;
}

describe("a restarted evaluator", () => {
  it.each([1, 2])("does not take the lease from its VMs (node %i)", (id) => {
    const cluster = settled();
    const grants = restart(cluster, id);
    cluster.run(TOKEN_MS);
    expect(grants.length).toBeGreaterThan(0);
    expect(grants.filter(({ nodeLeaseEndUs }) => nodeLeaseEndUs === 0)).toEqual([]);
  });

  it("sends no grant without a lease until its predecessor's lease must have ended, however often it restarts", () => {
    const cluster = settled();
    const member = cluster.member(3);
    member.deafTo = new Set([1, 2]);
    const first = restart(cluster, 3);
    cluster.run(TOKEN_MS / 2);
    expect(first).toEqual([]);
    const startedUs = cluster.nowUs;
    const second = restart(cluster, 3);
    cluster.run(2 * TOKEN_MS);
    expect(second[0]).toMatchObject({ nodeLeaseEndUs: 0, masterLeaseEndUs: 0 });
    expect(second[0]?.stampUs).toBeGreaterThanOrEqual(startedUs + TOKEN_MS * 1000);
  });

  it("reports at once that it has no lease when it is out of the view or its host was suspended", () => {
    const cluster = settled();
    cluster.member(3).durable = { ...cluster.member(3).durable, out: true };
    expect(restart(cluster, 3)[0]).toMatchObject({ nodeLeaseEndUs: 0 });
    const other = settled();
    other.member(3).deafTo = new Set([1, 2]);
    const grants = restart(other, 3);
    other.give(3, { kind: "suspended-host", jumpUs: 5_000_000 });
    expect(grants[0]).toMatchObject({ nodeLeaseEndUs: 0 });
  });
});

it("sleeps after a boot until its silence ends", () => {
  const cluster = settled();
  cluster.reboot(3);
  cluster.start(3);
  expect(cluster.member(3).wakeAtUs).toBe(cluster.core(3).silentUntilUs);
});
