import type { VmRecord } from "@quorate/contracts";
import { seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { Random } from "../src/random.ts";
import { configOf, withNode } from "../src/world/config.ts";
import { seedsFor } from "./series.ts";
import { SECOND_US, VmCluster } from "./vm-cluster.ts";

const SEEDS = seedsFor({ short: 1, long: 10 });
const FAILBACK = { vm: "vm1", prefer: [1], failback: true };
const ALL = [1, 2, 3];

async function withOneVm(
  seed: number,
  vm1: Partial<VmRecord> = {},
  rules = [FAILBACK],
  node = 1,
): Promise<VmCluster> {
  const cluster = new VmCluster(seed, { machines: 1, vmRecords: { vm1 }, vmsConfig: { rules } });
  await cluster.start({ vm1: node });
  return cluster;
}

describe("failback", () => {
  it("waits for a minute of health, and does not undo an operator's move under any master", async () => {
    const cluster = await withOneVm(1);
    for (const upSeconds of [30, 50]) {
      cluster.powerCut(1, 5);
      await cluster.run(5 + upSeconds);
    }
    expect(cluster.count("VM_MOVING")).toBe(0);
    await cluster.runUntil(() => cluster.hostOf("vm1") === 1);
    expect(cluster.startsOf("vm1")).toBe(2);
    cluster.apply({ kind: "vm-move", vm: "vm1", to: 2 });
    await cluster.run(5);
    cluster.changeMaster();
    await cluster.run(seriesLength({ short: 5, long: 300 }));
    const master = cluster.world.holders[0]?.actuator.actor?.loop;
    expect(master?.inventory.recordOf("vm1")?.moved?.cause).toBe("operator");
    expect(cluster.hostOf("vm1")).toBe(2);
  });

  it("does not repeat a failing migration, and does not restart the VM instead", async () => {
    const cluster = await withOneVm(2, { move: "live-or-restart" }, [FAILBACK], 2);
    cluster.apply({ kind: "migrations-fail", node: 2, forUs: 200 * SECOND_US });
    await cluster.run(seriesLength({ short: 90, long: 200 }));
    expect([cluster.count("VM_MOVING"), cluster.startsOf("vm1"), cluster.hostOf("vm1")]).toEqual([1, 1, 2]);
  });
});

describe.each(SEEDS)("a live migration under a new master, seed %i", (seed) => {
  it("completes, at whatever step the master changes", async () => {
    const cluster = await withOneVm(seed, {}, []);
    const random = new Random(seed);
    for (const to of [2, 3, 1, 2]) {
      cluster.apply({ kind: "vm-move", vm: "vm1", to });
      await cluster.runUntil(() => cluster.isMigrating("vm1"));
      await cluster.run(to === 2 ? 0 : random.next());
      cluster.changeMaster();
      await cluster.run(4);
      expect(cluster.hostOf("vm1"), cluster.log).toBe(to);
    }
    expect(cluster.startsOf("vm1")).toBe(1);
    expect(cluster.count("VM_MOVE_TAKEN_OVER")).toBeGreaterThan(0);
  });

  it("does not become a restart if it was only planned, and fails", async () => {
    const cluster = await withOneVm(seed, { move: "live-or-restart" }, []);
    cluster.apply({ kind: "migrations-fail", node: 1, forUs: 60 * SECOND_US });
    cluster.planMove("vm1", 1, 2);
    await cluster.runUntil(() => cluster.isMigrating("vm1"));
    cluster.changeMaster();
    await cluster.run(6);
    expect([cluster.startsOf("vm1"), cluster.hostOf("vm1")], cluster.log).toEqual([1, 1]);
  });
});

it("a VM's record still names the host that it left in a drain after all hosts have lost power", async () => {
  const cluster = await withOneVm(3, {}, []);
  const { world } = cluster;
  const maintenanceUntil = "2100-01-01T00:00:00.000Z";
  for (const via of world.holders)
    world.operator.change(via, (text) => {
      const [node] = configOf(text).nodes;
      return node === undefined ? null : withNode(text, node.id, { ...node, maintenanceUntil });
    });
  await cluster.runUntil(() => (cluster.hostOf("vm1") ?? 1) !== 1);
  await cluster.run(2);
  for (const node of ALL) cluster.powerCut(node, 1);
  await cluster.runUntil(() => cluster.hostOf("vm1") !== undefined);
  const owner = world.all.find((host) => host.serves("vm1"));
  expect(owner?.disk.vmInventory.records[0]?.moved?.drainedFrom).toBe(1);
});

it.each([[[2]], [[1, 2]], [ALL]])(
  "no guest is cut short when the hosts %j are stopped together",
  async (nodes) => {
    const cluster = new VmCluster(nodes.length, { machines: 2 });
    await cluster.start({ vm1: 1, vm2: 2 });
    for (const node of nodes) cluster.apply({ kind: "drain", node, downUs: 5 * SECOND_US });
    await cluster.runUntil(() => cluster.world.faults.get("vm-host-emptied") === nodes.length, 12);
    await cluster.run(6);
    await cluster.runUntil(() => cluster.world.vmNames.every((vm) => cluster.hostOf(vm) !== undefined));
    // While the other hosts have a quorum, the VM migrates live.
    if (nodes.length === 1) expect(cluster.startsOf("vm2")).toBe(1);
  },
);

it.each(SEEDS)(
  "rebalancing moves no VM twice, breaks no rule amid faults, and ends: seed %i",
  async (seed) => {
    const names = ["vm1", "vm2", "vm3", "vm4", "vm5", "vm6"];
    const recordOf = (vm: string) =>
      ({ memoryMib: 800, move: "live", firstNode: vm === "vm6" ? 2 : 1 }) as const;
    const cluster = new VmCluster(seed, {
      machines: names.length,
      vmRecords: Object.fromEntries(names.map((vm) => [vm, recordOf(vm)])),
      vmsConfig: {
        rebalance: { thresholdPercent: 10, cooldownMs: 4000 },
        apart: [["vm5", "vm6"]],
        softApart: [["vm2", "vm3"]],
        rules: [FAILBACK, { vm: "vm4", hosts: [1, 2] }],
      },
    });
    const watch = async (seconds: number) => {
      for (let second = 0; second < seconds; second += 1) {
        await cluster.run(1);
        expect(cluster.hostOf("vm4"), cluster.log).not.toBe(3);
        expect(cluster.hostOf("vm5") ?? 0, cluster.log).not.toBe(cluster.hostOf("vm6"));
      }
    };
    const random = new Random(seed);
    for (let round = 0; round < 3; round += 1) {
      await watch(random.between(7, 12));
      const node = random.pick(ALL);
      if (round === 0) cluster.changeMaster();
      else if (round === 1) cluster.apply({ kind: "crash", node, process: "actuator", downUs: 50_000 });
      else cluster.powerCut(node, 5);
    }
    await watch(100);
    const moves = cluster.count("VM_MOVING");
    await watch(15);
    expect([cluster.count("VM_MOVING"), cluster.hostOf("vm1")], cluster.log).toEqual([moves, 1]);
    expect(moves).toBeGreaterThan(0);
    for (const vm of names) expect(cluster.count(`VM_MOVED: ${vm} `), vm).toBeLessThanOrEqual(1);
  },
);
