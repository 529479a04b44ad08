import { describe, expect, it } from "vitest";
import { HostBench } from "./support/host-bench.ts";

const STATES = ["running", "paused", "incoming", "incoming-complete", "migrating", "moved-out"] as const;

function see(bench: HostBench, ...copies: HostBench["copies"]): void {
  bench.copies = copies;
  bench.input({ kind: "changed" });
  bench.run(300_000);
}

describe("an unmanaged domain", () => {
  it.each(STATES)("that is %s causes no step, and is not reported once it is gone", (state) => {
    const bench = new HostBench();
    bench.run(1_200_000);
    for (const before of STATES) {
      see(bench, { vm: "a", state: before });
      see(bench, { vm: "a", state });
      expect(bench.reports.at(-1)?.copies).toMatchObject([{ vm: "a", state, placement: null }]);
      see(bench);
      expect(bench.reports.at(-1)?.copies).toEqual([]);
    }
    expect(bench.kinds()).toEqual([]);
  });
});
