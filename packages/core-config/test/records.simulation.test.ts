import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { playRecords } from "./records-schedule.ts";

describe.each([
  [3, false],
  [5, false],
  [2, true],
  [4, true],
])("%i hosts (witness: %s) under random faults", (hosts, hasWitness) => {
  it("lose no acknowledged write, commit no refused one, and agree in the end", async () => {
    let acknowledged = 0;
    const steps = fc.array(fc.noBias(fc.tuple(fc.nat(99), fc.nat(1023))), { minLength: 400 });
    const check = (all: [number, number][]) => {
      const result = playRecords(hosts, hasWitness, all);
      expect(result.violation).toBeNull();
      acknowledged += result.acknowledged;
    };
    await fc.assert(fc.property(steps, check), { numRuns: 600, endOnFailure: true });
    expect(acknowledged).toBeGreaterThan(100);
  });
});
