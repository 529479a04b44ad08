import { describe, expect, it } from "vitest";
import { adoption } from "../src/generators/adoption.ts";
import { liveChanges } from "../src/generators/live-changes.ts";
import { recordsGenerators } from "../src/generators/records.ts";
import { ungated } from "../src/generators/ungated.ts";
import { runSeed } from "../src/run.ts";
import { sampleOf, seedsFor } from "./series.ts";

describe.each(seedsFor({ short: 1, long: 3 }))("seed %i", (seed) => {
  it.each(sampleOf([...ungated, ...liveChanges, ...recordsGenerators, ...adoption], 3))(
    "$name: $about",
    async ({ name }) => {
      const { violations, skipped } = await runSeed({ seed, generator: name });
      expect(violations).toEqual([]);
      // A host that its watchdog has reset may still be off when its next fault is due.
      if (name !== "watchdog-crashes") expect(skipped).toEqual([]);
    },
  );
});
