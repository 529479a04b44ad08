import { seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import {
  blockedReasons,
  hasConverged,
  runAttachmentSchedule,
  runProofSchedule,
  runSchedule,
  runSnapshotSchedule,
  runStopSchedule,
  runWatchdogSchedule,
} from "./support/schedule.ts";

const SEEDS = seriesLength({ short: 30, long: 120 });

describe("VMs under random faults", () => {
  it(`never reach network or storage twice (INV-3), start twice (INV-4) or too early (INV-7), and all run in the end: ${SEEDS} seeds`, () => {
    const total = { starts: 0, resumes: 0, moves: 0, suspends: 0 };
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const world = runSchedule(seed);
      expect(world.violations, `seed ${seed}\n${world.log.slice(-40).join("\n")}`).toEqual([]);
      expect(hasConverged(world), `seed ${seed}: ${blockedReasons(world)}`).toBe(true);
      for (const key of ["starts", "resumes", "moves", "suspends"] as const) total[key] += world.counts[key];
    }
    // The run proves nothing unless enough happened in it.
    expect(total.starts).toBeGreaterThan(4 * SEEDS);
    expect(total.resumes).toBeGreaterThan(SEEDS);
    expect(total.moves).toBeGreaterThan(SEEDS / 2);
    expect(total.suspends).toBeGreaterThan(SEEDS);
  });

  it("never run twice when they are ungated and operators confirm hosts as off, and restart on that confirmation", () => {
    const seeds = seriesLength({ short: 10, long: 40 });
    let placed = 0;
    for (let seed = 1; seed <= seeds; seed += 1) {
      const world = runProofSchedule(seed);
      expect(world.violations, `seed ${seed}\n${world.log.slice(-40).join("\n")}`).toEqual([]);
      expect(hasConverged(world), `seed ${seed}: ${blockedReasons(world)}`).toBe(true);
      placed += world.log.filter((line) => line.includes("HOST_OFF_CONFIRMED")).length;
    }
    expect(placed).toBeGreaterThan(2 * seeds);
  });

  it("never run twice when only a watchdog fences them, and restart once it must have fired", () => {
    const seeds = seriesLength({ short: 10, long: 30 });
    const total = { resets: 0, takeOvers: 0 };
    for (let seed = 1; seed <= seeds; seed += 1) {
      const world = runWatchdogSchedule(seed);
      expect(world.violations, `seed ${seed}\n${world.log.slice(-40).join("\n")}`).toEqual([]);
      expect(hasConverged(world), `seed ${seed}: ${blockedReasons(world)}`).toBe(true);
      total.resets += world.counts.resets;
      total.takeOvers += world.counts.takeOvers;
    }
    expect(total.resets).toBeGreaterThan(seeds);
    // The count includes takeovers after the host was reset and came back, but most rest on the elapsed time alone.
    expect(total.takeOvers).toBeGreaterThan(2 * seeds);
  });

  it("are never killed when one, two or all hosts are stopped, and run again in the end", () => {
    const seeds = seriesLength({ short: 12, long: 24 });
    const total = { departures: 0, moves: 0 };
    for (let seed = 1; seed <= seeds; seed += 1) {
      const world = runStopSchedule(seed);
      const incident = () => `seed ${seed}\n${world.log.slice(-60).join("\n")}`;
      expect(world.violations, incident()).toEqual([]);
      expect(hasConverged(world), `${incident()}\n${blockedReasons(world)}`).toBe(true);
      // With a fault during the stop, no host may be left to take a VM, or no quorum to shut it down.
      if (seed % 2 === 0) expect(world.counts.cutShort, incident()).toBe(0);
      // When only one host stops and all disks are shared, every VM migrates live.
      if (seed % 4 === 0 && seed % 3 !== 0) expect(world.counts.starts, incident()).toBe(3);
      total.departures += world.counts.departures;
      total.moves += world.counts.moves;
    }
    expect(total.departures).toBeGreaterThan(3 * seeds);
    expect(total.moves).toBeGreaterThan(seeds);
  });

  it("are never started or resumed with a disk that was attached to another VM, and all run in the end", () => {
    const seeds = seriesLength({ short: 10, long: 100 });
    let waits = 0;
    for (let seed = 1; seed <= seeds; seed += 1) {
      const world = runAttachmentSchedule(seed);
      expect(world.violations, `seed ${seed}\n${world.log.slice(-40).join("\n")}`).toEqual([]);
      expect(hasConverged(world), `seed ${seed}: ${blockedReasons(world)}`).toBe(true);
      waits += world.log.filter((line) => line.includes("VM_DISK_IN_USE")).length;
    }
    expect(waits).toBeGreaterThan(2 * seeds);
  });

  it("never lose the writes since a snapshot that was made outside Quorate, and all run in the end", () => {
    const seeds = seriesLength({ short: 15, long: 60 });
    let snapshots = 0;
    for (let seed = 1; seed <= seeds; seed += 1) {
      const world = runSnapshotSchedule(seed);
      expect(world.violations, `seed ${seed}\n${world.log.slice(-40).join("\n")}`).toEqual([]);
      expect(hasConverged(world), `seed ${seed}: ${blockedReasons(world)}`).toBe(true);
      snapshots += world.counts.snapshots;
    }
    expect(snapshots).toBeGreaterThan(seeds);
  });
});
