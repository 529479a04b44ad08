import type { VmRules } from "@quorate/contracts";
import { seededRandom, seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { Guests } from "./support/guests.ts";
import { runningAt } from "./support/invariants.ts";
import { NODES, recordOf } from "./support/model.ts";
import { fault } from "./support/schedule.ts";
import { VmWorld } from "./support/world.ts";

const SEEDS = seriesLength({ short: 8, long: 150 });
const AFTER = { a: ["c"], b: ["c"], c: [] };
const VMS = Object.keys(AFTER);
const RULES = Object.entries(AFTER).map(
  ([vm, after]): VmRules => ({
    ...{ vm, after, probe: { kind: "agent" }, onFailure: "restart" },
    ...{ probeGraceMs: 6000, probeTimeoutMs: 3000, maxRestarts: 99 },
  }),
);

function cluster(seed: number) {
  const world = new VmWorld(seed);
  const guests = new Guests(world, RULES);
  world.guests = guests;
  const random = seededRandom(seed ^ 0x6a09e667);
  const expectSafe = () =>
    expect(world.violations, `seed ${seed}\n${world.log.slice(-60).join("\n")}`).toEqual([]);
  const settle = (isDone = () => VMS.every((vm) => guests.isReady(vm))) => {
    for (let times = 0; times < 200 && world.violations.length === 0 && !isDone(); times += 1)
      world.run(500_000);
    expectSafe();
    expect(isDone(), `seed ${seed}\n${world.log.slice(-60).join("\n")}`).toBe(true);
    // The hosts need time for a probe that passes.
    world.run(2_000_000);
  };
  world.run(1_000_000);
  for (const [index, vm] of VMS.entries()) world.define(1 + index, recordOf(vm));
  settle();
  const anyVm = () => VMS[Math.floor(random() * VMS.length)] ?? "a";
  return { world, guests, random, settle, anyVm };
}

describe("guests with probes and a start order", () => {
  it("start in order and one at a time after failovers and blackouts, and are restarted once after a hang", () => {
    let hangs = 0;
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { world, guests, random, settle, anyVm } = cluster(seed);
      guests.checksOrder = true;
      for (let round = 0; round < 4; round += 1) {
        const [kind, vm, before] = [random(), anyVm(), guests.restarts];
        const isHang = kind < 0.3;
        if (isHang) Object.assign(guests.of(vm) ?? {}, { isHung: true });
        else for (const node of kind < 0.7 ? runningAt(world, vm) : NODES) world.powerOff(node);
        world.run(random() * 8_000_000);
        for (const node of NODES) world.powerOn(node);
        settle();
        expect(guests.restarts - before, `seed ${seed}`).toBe(Number(isHang));
        hangs += Number(isHang);
      }
    }
    expect(hangs).toBeGreaterThan(SEEDS / 2);
  });

  it("are never restarted while they are healthy or backed up, whatever else fails, and all run in the end", () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { world, guests, random, settle, anyVm } = cluster(seed);
      const backedUp = Object.assign(guests.of(anyVm()) ?? {}, { isBackedUp: true });
      world.lossShare = random() < 0.5 ? 0 : random() * 0.3;
      world.slowShare = random() < 0.5 ? 0 : random() * 0.1;
      for (const endUs = world.nowUs + 30_000_000; world.nowUs < endUs && world.violations.length === 0;) {
        fault(world, random, () => 1 + Math.floor(random() * 3));
        world.run(random() * 5_000_000);
      }
      Object.assign(world, { lossShare: 0, slowShare: 0 });
      backedUp.isBackedUp = false;
      world.cut([]);
      for (const node of NODES) {
        world.powerOn(node);
        world.setStorage(node, false);
      }
      settle();
    }
  });
});
