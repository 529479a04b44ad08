import { seriesLength } from "@quorate/testing";
import { expect, it } from "vitest";
import { clusterOf, runSeed } from "../src/run.ts";

// The liveness checker counts the routes and rules of every host at the end of a run.
it("after any faults, the holder of the address has its routes and no other host has any", async () => {
  for (let seed = 1; seed <= seriesLength({ short: 2, long: 100 }); seed += 1) {
    const cluster = { ...clusterOf(seed, 3, 1000), routes: true };
    const { violations } = await runSeed({ seed, generator: "mixed", cluster });
    expect(violations, `seed ${seed}`).toEqual([]);
  }
});
