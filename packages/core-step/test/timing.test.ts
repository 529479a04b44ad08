import { expect, it } from "vitest";
import { backOffUs, renewalOf, timingOf } from "../src/index.ts";

const timing = timingOf(1_000_000);

it("a back-off doubles up to its limit", () => {
  expect([0, 1, 2, 3, 100].map((doublings) => backOffUs(10, 50, doublings))).toEqual([10, 20, 40, 50, 50]);
});

it("failed renewals double the permit twice, and never past a third of the lease that is left", () => {
  const permits = (leftUs: number) =>
    [0, 1, 2, 3].map((failures) => renewalOf(timing, leftUs, failures).permitUs / timing.permitUs);
  expect(permits(900_000)).toEqual([1, 2, 4, 4]);
  expect(renewalOf(timing, 540_000, 2).permitUs).toBe(180_000);
});
