import type { NodeId, VmRecord } from "@quorate/contracts";
import { seededRandom, seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import type { PlanPolicy } from "../../src/index.ts";
import { setPolicy } from "../support/hosts.ts";
import { runningAt } from "../support/invariants.ts";
import { planned } from "../support/layouts.ts";
import { recordOf } from "../support/model.ts";
import { VmWorld } from "../support/world.ts";

const SECOND_US = 1_000_000;
const SEEDS = seriesLength({ short: 4, long: 60 });
const FAILBACK = { rules: [{ vm: "a", prefer: [1], failback: true }] };

function started(
  seed: number,
  vms: Record<string, NodeId>,
  policy: Partial<PlanPolicy>,
  change: Partial<VmRecord> = {},
) {
  const world = new VmWorld(seed);
  world.run(SECOND_US);
  for (const [vm, firstNode] of Object.entries(vms))
    world.define(firstNode, recordOf(vm, { firstNode, ...change }));
  world.run(4 * SECOND_US);
  configure(world, policy);
  return world;
}

function configure(world: VmWorld, change: Partial<PlanPolicy>): void {
  world.policy = { ...world.policy, ...change };
  for (const host of world.hosts) setPolicy(host, world.policy);
}

function run(world: VmWorld, seconds: number): void {
  world.run(seconds * SECOND_US);
  expect(world.violations, world.log.slice(-40).join("\n")).toEqual([]);
}

function begun({ log }: VmWorld, text = ""): string[] {
  return log.filter((line) => line.includes(" VM_MOVING ") && line.includes(text));
}

function changeMaster(world: VmWorld): void {
  world.oracle.handOver(1 + ((world.oracle.master ?? 0) % 3), world.nowUs);
}

function reboot(world: VmWorld, node: NodeId): void {
  world.powerOff(node);
  run(world, 10);
  world.powerOn(node);
}

describe("failback", () => {
  it("waits for a minute of health, and four times as long after the host has failed again as master", () => {
    const world = started(1, { a: 1 }, FAILBACK);
    for (let flaps = 0; flaps < 3; flaps += 1) {
      reboot(world, 1);
      run(world, 50);
    }
    expect(begun(world)).toEqual([]);
    run(world, 30);
    expect([runningAt(world, "a"), world.counts.starts]).toEqual([[1], 2]);
    world.oracle.handOver(1, world.nowUs);
    run(world, 3);
    reboot(world, 1);
    run(world, 230);
    expect(begun(world)).toHaveLength(1);
    run(world, 30);
    expect([runningAt(world, "a"), begun(world, "failback").length]).toEqual([[1], 2]);
  });

  it("does not repeat a failing migration, and does not restart the VM instead", () => {
    const world = started(2, { a: 2 }, FAILBACK, { move: "live-or-restart" });
    world.failsMigrations = true;
    run(world, 200);
    expect([begun(world).length, world.counts.starts, runningAt(world, "a")]).toEqual([1, 1, [2]]);
  });

  it("does not undo an operator's move, under any master", () => {
    const world = started(3, { a: 1 }, FAILBACK);
    world.move("a", 2);
    run(world, 5);
    changeMaster(world);
    run(world, 90);
    expect(runningAt(world, "a")).toEqual([2]);
  });
});

it("a planned migration that fails under a new master does not become a restart", () => {
  let takenOver = 0;
  for (let seed = 1; seed <= 3 * SEEDS; seed += 1) {
    const world = started(seed, { a: 1 }, {}, { move: "live-or-restart" });
    world.failsMigrations = true;
    world.move("a", 2, { cause: "rebalance", from: 1, why: "to even out the load" });
    for (let step = 0; step < 300 && world.host(1).copies.get("a")?.state !== "migrating"; step += 1)
      world.run(10_000);
    changeMaster(world);
    run(world, 6);
    expect([world.counts.starts, runningAt(world, "a")], `seed ${seed}`).toEqual([1, [1]]);
    takenOver += world.log.filter((line) => line.includes("VM_MOVE_TAKEN_OVER")).length;
  }
  expect(takenOver).toBeGreaterThan(0);
});

it("what left in a drain is known after all hosts have lost power", () => {
  const world = started(4, { a: 1, b: 1, c: 1, d: 2 }, {});
  world.define(1, recordOf("e", { firstNode: 1, move: "restart" }));
  run(world, 3);
  configure(world, { blocked: [1] });
  run(world, 10);
  world.move("c", runningAt(world, "c")[0] === 2 ? 3 : 2);
  run(world, 5);
  for (const node of [1, 2, 3]) world.powerOff(node);
  for (const node of [1, 2, 3]) world.powerOn(node);
  run(world, 20);
  configure(world, { blocked: [] });
  const master = world.host(world.oracle.master ?? 0);
  const plan = planned(
    { state: master.relocator, nowUs: world.nowUs + master.offsetUs },
    { cause: "undrain", node: 1 },
  );
  expect(plan).toMatchObject({ moves: [{ vm: "a" }, { vm: "b" }], stays: [{ vm: "e" }] });
});

it("automatic rebalancing moves no VM twice and breaks no rule amid faults, and comes to rest", () => {
  const names = ["a", "b", "c", "d", "e", "f"];
  const policy = {
    rebalance: { thresholdPercent: 10, cooldownMs: 4000 },
    apart: [["e", "f"]],
    softApart: [["b", "c"]],
    rules: [...FAILBACK.rules, { vm: "d", hosts: [1, 2] }],
  };
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const world = started(seed, { a: 1, b: 1, c: 1, d: 1, e: 1, f: 2 }, policy);
    const random = seededRandom(seed ^ 0x510e527f);
    const hostsOf = (vm: string) => runningAt(world, vm);
    const watch = (seconds: number) => {
      for (let second = 0; second < seconds; second += 1) {
        run(world, 1);
        expect(hostsOf("d"), `seed ${seed}`).not.toContain(3);
        expect(
          hostsOf("e").filter((node) => hostsOf("f").includes(node)),
          `seed ${seed}`,
        ).toEqual([]);
      }
    };
    for (let round = 0; round < 4; round += 1) {
      watch(2 + random() * 10);
      const [kind, node] = [random(), 1 + Math.floor(random() * 3)];
      if (kind < 0.4) changeMaster(world);
      else if (kind < 0.6) world.crash(node);
      else reboot(world, node);
    }
    watch(110);
    const moves = world.counts.moves;
    watch(30);
    const about = `seed ${seed}\n${begun(world).join("\n")}`;
    expect([world.counts.moves, hostsOf("a")], about).toEqual([moves, [1]]);
    expect(moves, about).toBeGreaterThan(1);
    for (const vm of names)
      expect(world.log.filter((line) => line.includes(`VM_MOVED ${vm} `)).length, about).toBeLessThanOrEqual(
        1,
      );
  }
});
