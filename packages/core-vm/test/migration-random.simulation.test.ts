import { seededRandom } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { runningAt } from "./support/invariants.ts";
import { recordOf } from "./support/model.ts";
import { blockedReasons, hasConverged } from "./support/schedule.ts";
import { VmWorld } from "./support/world.ts";

const VMS = ["a", "b", "c"];
const SEEDS = 24;

function started(seed: number): VmWorld {
  const world = new VmWorld(seed);
  world.run(1_000_000);
  VMS.forEach((vm, index) => world.define(1 + index, recordOf(vm)));
  world.run(4_000_000);
  return world;
}

function count(world: VmWorld, code: string): number {
  return world.log.filter((line) => line.includes(` ${code} `)).length;
}

function expectWhole(world: VmWorld, seed: number): void {
  for (let wait = 0; wait < 100 && world.violations.length === 0 && !hasConverged(world); wait += 1)
    world.run(1_000_000);
  expect(world.violations, `seed ${seed}\n${world.log.slice(-40).join("\n")}`).toEqual([]);
  expect(hasConverged(world), `seed ${seed}: ${blockedReasons(world)}`).toBe(true);
}

describe("live migrations while the master changes", () => {
  it("complete once they have begun, at whatever step the master changes", () => {
    let takenOver = 0;
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const world = started(seed);
      const random = seededRandom(seed ^ 0x9b05688c);
      for (let round = 0; round < 4; round += 1) {
        const from = runningAt(world, "a")[0] ?? 1;
        const to = 1 + (from % 3);
        world.move("a", to);
        for (let step = 0; step < 500 && world.host(from).copies.get("a")?.state !== "migrating"; step += 1)
          world.run(10_000);
        for (let changes = 1 + Math.floor(random() * 2); changes > 0; changes -= 1) {
          world.run(random() * 1_200_000);
          world.oracle.handOver(1 + Math.floor(random() * 3), world.nowUs);
        }
        world.run(4_000_000);
        expect(runningAt(world, "a"), `seed ${seed}\n${world.log.slice(-40).join("\n")}`).toEqual([to]);
      }
      expectWhole(world, seed);
      expect(world.counts.starts, `seed ${seed}`).toBe(VMS.length);
      takenOver += count(world, "VM_MOVE_TAKEN_OVER");
    }
    expect(takenOver).toBeGreaterThan(SEEDS);
  });

  it("uphold INV-3 and INV-4 amid cancellations, faults and hosts that cannot take a migration over", () => {
    let [takenOver, cancelled] = [0, 0];
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const world = started(seed);
      const random = seededRandom(seed ^ 0x1f83d9ab);
      const node = () => 1 + Math.floor(random() * 3);
      if (seed % 3 === 0) world.released.add(node());
      world.lossShare = seed % 2 === 0 ? 0 : random() * 0.2;
      world.slowShare = seed % 2 === 0 ? 0 : random() * 0.1;
      for (let round = 0; round < 6 && world.violations.length === 0; round += 1) {
        for (const vm of VMS) world.move(vm, node());
        for (let acts = 0; acts < 3; acts += 1) {
          world.run(random() * 600_000);
          const kind = random();
          if (kind < 0.45) world.oracle.handOver(node(), world.nowUs);
          else if (kind < 0.65) for (const vm of VMS) world.cancelMove(vm);
          else if (kind < 0.75) world.crash(node());
          else if (kind < 0.85) world.pause(node(), random() * 3_000_000);
          else if (kind < 0.95) world.cut([node()]);
          else world.powerOff(node());
        }
        world.run(random() * 3_000_000);
        world.cut([]);
        for (const each of [1, 2, 3]) world.powerOn(each);
        world.run(3_000_000);
      }
      Object.assign(world, { lossShare: 0, slowShare: 0 });
      expectWhole(world, seed);
      takenOver += count(world, "VM_MOVE_TAKEN_OVER");
      cancelled += world.log.filter((line) => line.includes("failed: an operator cancelled it")).length;
    }
    expect(takenOver).toBeGreaterThan(SEEDS);
    expect(cancelled).toBeGreaterThan(SEEDS / 4);
  });
});
