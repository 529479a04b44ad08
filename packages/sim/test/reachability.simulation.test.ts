import { seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { narrowReach } from "../src/generators/narrow/reachability.ts";
import { clusterOf, runSeed } from "../src/run.ts";

const SEEDS = seriesLength({ short: 1, long: 4 });

describe.each([
  { by: "a ring", addressApart: false },
  { by: "probes", addressApart: true },
])("the network of the cluster address, monitored by $by", ({ addressApart }) => {
  it.each(narrowReach.map(({ name }) => name))("%s", async (generator) => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const cluster = { ...clusterOf(seed, 3, 1000), rings: 2, addressApart };
      const { violations, faults } = await runSeed({ seed, generator, cluster });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(faults["cut"]).toBeGreaterThan(0);
    }
  });
});
