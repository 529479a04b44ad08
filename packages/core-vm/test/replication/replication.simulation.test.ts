import { seriesLength } from "@quorate/testing";
import { expect, it } from "vitest";
import { runReplicationCommand, runReplicationScenario, runReplicationSchedule } from "./support/schedule.ts";

const SEEDS = seriesLength({ short: 400, long: 3000 });

it(`a VM on replicated disks loses no acknowledged write under random faults (INV-8), and recovers: ${SEEDS} seeds`, () => {
  const total = { starts: 0, takeOvers: 0, refusals: 0, migrations: 0, switches: 0, choices: 0 };
  let doubleFailures = 0;
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const world = runReplicationSchedule(seed);
    const log = world.violations.length === 0 ? [] : (runReplicationSchedule(seed, true).sim.log ?? []);
    expect(world.violations, `seed ${seed}\n${log.slice(-80).join("\n")}`).toEqual([]);
    for (const key of ["starts", "takeOvers", "refusals", "migrations", "switches"] as const)
      total[key] += world.vm.counts[key];
    total.choices += world.counts.choices + world.counts.splitBrains;
    doubleFailures += world.counts.doubleFailures;
  }
  // The run proves nothing unless enough happened in it, and unless most runs recover without an operator's choice.
  expect(total.starts).toBeGreaterThan(2 * SEEDS);
  expect(total.takeOvers).toBeGreaterThan(SEEDS / 2);
  expect(total.refusals).toBeGreaterThan(SEEDS / 2);
  expect(total.migrations).toBeGreaterThan(SEEDS / 20);
  expect(total.switches).toBeGreaterThan(SEEDS / 20);
  expect(total.choices).toBeLessThan(SEEDS / 10);
  expect(doubleFailures).toBeLessThan(SEEDS / 8);
});

it("it also does so in the sequences of faults that random runs rarely produce", () => {
  for (let seed = 1; seed <= SEEDS / 5; seed += 1)
    expect(runReplicationScenario(seed).violations, `seed ${seed}`).toEqual([]);
});

it("an operator's commands lose no acknowledged write at the worst moments, and work when they should", () => {
  for (let seed = 1; seed <= SEEDS / 10; seed += 1)
    expect(runReplicationCommand(seed).violations, `seed ${seed}`).toEqual([]);
});
