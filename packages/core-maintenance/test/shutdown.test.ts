import { describe, expect, it } from "vitest";
import {
  type Boots,
  hostOrder,
  joinShutdown,
  mayPowerOff,
  shutdownTimes,
  waitsToLeaveLast,
  withLateHosts,
} from "../src/index.ts";
import { World } from "./world.ts";

const ASKED = { id: "first", boots: { 1: "a", 2: "b" }, withinMs: 240_000 };
const RUNS = { reboot: null, shutdown: ASKED };

describe("a shutdown", () => {
  it.each<[string, number, Boots, string | null]>([
    ["one of its hosts", 2, { 1: "a", 2: "b" }, "shut-down"],
    ["one of its hosts, after another is off", 2, { 2: "b", 3: "c" }, "shut-down"],
    ["a host that has booted again", 2, { 1: "a", 2: "new" }, null],
    ["a host that has missed it until the power is back", 2, { 1: "new", 2: "b" }, null],
    ["a host that was dead", 3, { 1: "a", 3: "c" }, null],
  ])("decides on %s", (_, node, boots, order) => {
    expect(hostOrder(RUNS, { node, bootId: boots[node] ?? "" }, { boots, lacksWitness: false })).toBe(order);
  });

  it("is joined by a second caller, and replaced after a boot", () => {
    const second = { id: "second", boots: { 2: "b", 3: "c" }, withinMs: 900_000 };
    expect(joinShutdown(RUNS, second, 0).shutdown).toEqual({ ...ASKED, boots: { 1: "a", 2: "b", 3: "c" } });
    const later = { ...second, boots: { 2: "new" } };
    expect(joinShutdown(RUNS, later, 0).shutdown).toEqual(later);
  });

  it("ends a rolling reboot and its drain", () => {
    const world = new World(1);
    world.begin();
    world.until(() => world.host(2).drainedUntilMs !== null);
    world.runs = joinShutdown(world.runs, ASKED, 0);
    expect([world.finish()?.state, world.host(2).drainedUntilMs, world.rebooted]).toEqual([
      "stopped",
      null,
      [],
    ]);
  });

  it("has deadlines that only a shorter limit moves", () => {
    const times = shutdownTimes(null, 240_000, 0);
    expect(times).toEqual({ beganMs: 0, vmsEndMs: 180_000, forceMs: 220_000 });
    expect(shutdownTimes(times, 240_000, 5000)).toEqual(times);
    expect(shutdownTimes(times, 45_000, 5000)).toEqual({ beganMs: 0, vmsEndMs: 35_000, forceMs: 45_000 });
  });

  const times = shutdownTimes(null, 240_000, 0);
  const seconds = Array.from({ length: 240 }, (_, second) => second);

  it.each([
    [true, true, true, 0],
    [true, false, true, 15],
    [true, true, false, 15],
    [false, true, true, 180],
  ])(
    "powers off, with VMs off: %s, read by all: %s and notified: %s, after %i s",
    (areVmsOff, haveAllRead, isNotified, after) => {
      const facts = { areVmsOff, haveAllRead, isNotified };
      expect(seconds.find((second) => mayPowerOff(times, facts, second * 1000))).toBe(after);
    },
  );

  it.each<[string, number, Boots, number, number]>([
    ["the master, while another host is there", 1, { 1: "a", 2: "b" }, 0, 10],
    ["the master, shortly before the limit", 1, { 1: "a", 2: "b" }, 216, 218],
    ["the master, once only a host that stays on is there", 1, { 1: "a", 3: "c" }, 0, 0],
    ["another host", 2, { 1: "a", 2: "b" }, 0, 0],
  ])("lets %s leave the cluster", (_, node, members, since, after) => {
    const facts = { node, master: 1, members, sinceMs: since * 1000 };
    const waits = (second: number) => waitsToLeaveLast({ run: ASKED, times }, facts, second * 1000);
    expect(seconds.slice(since).find((second) => !waits(second))).toBe(after);
  });

  it("takes in a host that returns meanwhile, and moves no other host's deadline", () => {
    const members = { 1: "a", 2: "b", 3: "c" };
    const extend = (node: number, present: Boots, nowMs = 100_000) =>
      withLateHosts({ run: ASKED, times }, { node, members: present }, nowMs);
    expect(extend(1, members)).toEqual({ ...ASKED, boots: members, withinMs: 140_000 });
    expect([extend(2, members), extend(1, ASKED.boots), extend(1, { ...members, 2: "new" })]).toEqual([
      null,
      null,
      null,
    ]);
    for (const nowMs of seconds.map((second) => second * 1000))
      expect(shutdownTimes(times, extend(1, members, nowMs)?.withinMs ?? 0, nowMs)).toEqual(times);
  });
});
