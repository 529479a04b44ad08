import type { VmRules } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { clusterOf, generatorNamed, runSeed } from "../src/index.ts";
import { Random } from "../src/random.ts";
import { seedsFor } from "./series.ts";
import { SECOND_US, VmCluster } from "./vm-cluster.ts";

const SEEDS = seedsFor({ short: 1, long: 10 });
const VMS = ["vm1", "vm2", "vm3"];
const rules = VMS.map(
  (vm): VmRules => ({
    vm,
    after: vm === "vm3" ? [] : ["vm3"],
    probe: { kind: "agent" },
    onFailure: "restart",
    probeGraceMs: 6000,
    probeTimeoutMs: 3000,
    maxRestarts: 99,
  }),
);
const vmsConfig = { rules, startsPerNode: 1 };

describe.each(SEEDS)("guests with probes and a start order, seed %i", (seed) => {
  it("start in order and one at a time after a failover and a blackout, and are restarted once after a hang", async () => {
    const cluster = new VmCluster(seed, { machines: VMS.length, vmsConfig });
    const isReady = (vm: string) => cluster.world.all.some((host) => host.isGuestReady(vm));
    const settle = async () => {
      await cluster.runUntil(() => {
        const booting = VMS.filter((vm) => !isReady(vm) && cluster.hostOf(vm) !== undefined);
        if (booting.includes("vm1") || booting.includes("vm2"))
          expect(isReady("vm3"), cluster.log).toBe(true);
        expect(new Set(booting.map((vm) => cluster.hostOf(vm))).size, cluster.log).toBe(booting.length);
        return VMS.every(isReady);
      }, 60);
      // The hosts need time for a probe that passes.
      await cluster.run(2);
    };
    const random = new Random(seed);
    await settle();
    cluster.powerCut(cluster.hostOf(random.pick(VMS)) ?? 1, random.between(1, 8));
    await settle();
    await cluster.runUntil(() => cluster.world.all.every(({ up }) => up));
    for (const { id } of cluster.world.all) cluster.powerCut(id, 1);
    await settle();
    const hung = random.pick(VMS);
    const expected = VMS.map((vm) => cluster.startsOf(vm) + Number(vm === hung));
    cluster.apply({ kind: "vm-hang", vm: hung });
    await cluster.runUntil(() => isReady(hung), 60);
    await cluster.run(5);
    expect(VMS.map((vm) => cluster.startsOf(vm))).toEqual(expected);
    expect(cluster.count("VM_GUEST_RESTARTED")).toBe(1);
  });

  it("are never restarted while they are healthy, whatever else fails", async () => {
    const cluster = clusterOf(seed, 3, 1000);
    const input = { cluster, tokenUs: SECOND_US, faultUs: 45 * SECOND_US, random: new Random(seed) };
    const faults = generatorNamed("machines-mixed")?.generate(input);
    if (faults === undefined) throw new Error("no generator machines-mixed");
    const schedule = { ...faults, vmsConfig };
    const { violations, trace } = await runSeed({
      seed,
      cluster,
      schedule,
      healUs: 25 * SECOND_US,
      trace: true,
    });
    expect(violations).toEqual([]);
    expect(trace.filter((line) => line.includes("VM_READY")).length).toBeGreaterThanOrEqual(VMS.length);
    expect(trace.filter((line) => line.includes("VM_GUEST_RESTARTED"))).toEqual([]);
  });
});
