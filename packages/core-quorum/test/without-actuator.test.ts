import { describe, expect, it } from "vitest";
import { makeConfig, TestCluster } from "./test-cluster.ts";

const VM_CONFIG = {
  hypervisor: "test:///default",
  migrationPort: 16_509,
  storageSettleMs: 0,
  bootGraceMs: 0,
  shutdownGraceMs: 0,
  memoryPercent: 100,
  vcpuPercent: 100,
  maximumPerNode: null,
  liveMovesPerNode: 1,
  storage: [],
  sharedMounts: [],
  together: [],
  apart: [],
};
const NODES = [
  { id: 1, prio: 30 },
  { id: 2, prio: 20 },
  { id: 3, prio: 10 },
];

/** Whether the master removes node 3 when that node reports a silent actuator for `ms`. */
function isRemovedAfter(ms: number, { managesVms = true } = {}): boolean {
  const cluster = new TestCluster(NODES);
  cluster.start();
  cluster.runUntil(() => cluster.masters().length === 1, 4000);
  const config = { ...makeConfig(NODES, 2), ...(managesVms ? { machines: VM_CONFIG } : {}) };
  for (const { id } of NODES) cluster.store(id, 1, config);
  cluster.run(1500);

  Object.assign(cluster.member(3), { able: false, inability: "NO_ACTUATOR" });
  cluster.run(ms);
  return cluster.reasons.some(({ reason }) => reason.code === "NODE_WITHOUT_ACTUATOR");
}

describe("a node that keeps voting without a failover-actuator", () => {
  it("is removed after five seconds, so that its VMs can start elsewhere", () => {
    expect(isRemovedAfter(4500)).toBe(false);
    expect(isRemovedAfter(6000)).toBe(true);
    expect(isRemovedAfter(6000, { managesVms: false })).toBe(false);
  });
});
