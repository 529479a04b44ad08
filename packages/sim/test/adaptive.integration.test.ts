import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { Order, Tally } from "../src/adaptive/run-rule.ts";

const RUN_RULE = join(import.meta.dirname, "../src/adaptive/run-rule.ts");

function tallyOf(order: Order): Tally {
  const argv = ["--disable-warning=ExperimentalWarning", RUN_RULE, JSON.stringify(order)];
  return JSON.parse(execFileSync(process.execPath, argv, { encoding: "utf8" })) as Tally;
}

describe("adaptive rules", () => {
  it("quarantine reduces the view changes caused by a flapping node, and violates no invariant", {
    timeout: 180_000,
  }, () => {
    const without = tallyOf({ name: "quarantine", withRule: false, seeds: 1 });
    const enabled = tallyOf({ name: "quarantine", withRule: true, seeds: 1 });
    expect(without.filesLoaded).toBe(1);
    expect(enabled.viewChanges).toBeLessThan(without.viewChanges / 2);
    expect([without.violations, enabled.violations]).toEqual([0, 0]);
  });
});
