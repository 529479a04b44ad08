import { seriesLength } from "@quorate/testing";
import { expect, it } from "vitest";
import { stalls } from "../src/generators/stalls.ts";
import { runSeed } from "../src/run.ts";
import { sampleOf } from "./series.ts";

const SEEDS = seriesLength({ short: 1, long: 30 });

it.each(sampleOf(stalls, 2).map(({ name }) => name))(
  "%s: gates are extended, and every invariant holds",
  async (generator) => {
    let extensions = 0;
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { violations, faults } = await runSeed({ seed, generator });
      expect(violations, `seed ${seed}`).toEqual([]);
      extensions += faults["extended-vms"] ?? 0;
    }
    expect(extensions).toBeGreaterThan(0);
  },
);
