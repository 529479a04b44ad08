import { seriesLength } from "@quorate/testing";
import { expect, it } from "vitest";
import { narrowDisks } from "../src/generators/narrow/disks.ts";
import { runSeed } from "../src/run.ts";

const SEEDS = seriesLength({ short: 1, long: 4 });

it.each(narrowDisks.map(({ name }) => name))("%s", async (generator) => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { violations, faults } = await runSeed({ seed, generator });
    expect(violations, `seed ${seed}`).toEqual([]);
    expect(faults["disk-full"]).toBeGreaterThan(0);
  }
});
