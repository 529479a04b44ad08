import { expect, it } from "vitest";
import { FIRST_DOWNTIME_MS, nextDowntimeMs } from "../../src/hypervisor/migration-downtime.ts";

function limitsAfter(rounds: readonly number[], throttlePercent = 0): number[] {
  let limitMs = FIRST_DOWNTIME_MS;
  const samples = rounds.map((round) => ({ round, throttlePercent }));
  return samples.map((now, index) => (limitMs = nextDowntimeMs(limitMs, samples[index - 1] ?? null, now)));
}

it("keeps the pause short while the rounds are long", () => {
  expect(limitsAfter([1, 1, 2, 2, 3, 4])).toEqual([30, 30, 30, 30, 30, 30]);
});

it("allows more for short rounds, up to QEMU's default", () => {
  expect(limitsAfter([1, 5, 9, 13])).toEqual([30, 110, 300, 300]);
});

it("allows the default as soon as the guest is throttled", () => {
  expect(limitsAfter([2], 30)).toEqual([300]);
});
