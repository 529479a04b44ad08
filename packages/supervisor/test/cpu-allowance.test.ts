import { describe, expect, it } from "vitest";
import { allowanceAfter, FULL_ALLOWANCE, shareOf } from "../src/cpu-allowance.ts";

/** Returns for each second whether the allowance is exceeded, as a line of `x` and `.`. */
function exceeded(usedMsBySecond: readonly number[], cores = 16): string {
  let allowance = FULL_ALLOWANCE;
  let line = "";
  for (const usedMs of usedMsBySecond) {
    allowance = allowanceAfter(allowance, 1000 * shareOf(cores), usedMs);
    line += allowance.isExceeded ? "x" : ".";
  }
  return line;
}

const seconds = (count: number, usedMs: number) => Array.from({ length: count }, () => usedMs);

describe("the CPU allowance of a real-time process", () => {
  it("permits half a core for any length of time, and a whole one for three seconds", () => {
    expect(exceeded([...seconds(100, 500), ...seconds(3, 1000)])).not.toContain("x");
  });

  it("is exceeded by a whole core after four seconds, however long the process was idle", () => {
    expect(exceeded([...seconds(100, 0), ...seconds(6, 1000)]).slice(100)).toBe("...xxx");
  });

  it("leaves half of a small host to others, even if all four processes are busy", () => {
    expect(exceeded(seconds(100, 250), 2)).not.toContain("x");
    expect(exceeded(seconds(100, 300), 2)).toMatch(/x$/);
  });

  it("returns after four idle seconds, however long the process was busy", () => {
    expect(exceeded([...seconds(100, 1000), ...seconds(5, 0)]).slice(100)).toBe("xxx..");
  });
});
