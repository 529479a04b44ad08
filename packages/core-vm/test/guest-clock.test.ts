import { describe, expect, it } from "vitest";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";

const SECOND_US = 1_000_000;

/** Lets the host have its lease and its order again, and returns how often it then sets the clock. */
function settingsAfterReturn(bench: HostBench): number {
  bench.run(1_200_000);
  bench.assign([run()]);
  bench.run(5 * SECOND_US);
  expect(bench.reports.at(-1)?.copies).toMatchObject([{ state: "running" }]);
  return bench.kinds().filter((kind) => kind === "set-clock").length;
}

describe("a guest's clock", () => {
  it.each([
    [0.5, 0],
    [4, 1],
    [20, 1],
  ])("after %d s without a lease is set %i times", (seconds, times) => {
    const bench = running();
    bench.run(seconds * SECOND_US, "none");
    expect(settingsAfterReturn(bench)).toBe(times);
    expect(bench.reasons.filter((code) => code === "VM_CLOCK_SET")).toHaveLength(times);
  });

  it("is set after a pause by an earlier process", () => {
    const bench = new HostBench([{ ...recordAt(OURS), suspended: true }], 2);
    bench.copies = [{ vm: "a", state: "paused", held: true }];
    expect(settingsAfterReturn(bench)).toBe(1);
  });

  it.each([
    [4, []],
    [20, ["VM_CLOCK_BEHIND"]],
  ])("that cannot be set after %i s is tried once, and reported as %j", (seconds, codes) => {
    const bench = running();
    bench.clockFailure = "it has no guest agent";
    bench.run(seconds * SECOND_US, "none");
    expect(settingsAfterReturn(bench)).toBe(1);
    expect(bench.reasons.filter((code) => code.includes("CLOCK"))).toEqual(codes);
  });

  it.each(["before", "after"])(
    "is set again if a disk error pauses the guest, seen %s the failure",
    (seen) => {
      const bench = running();
      bench.run(20 * SECOND_US, "none");
      bench.held.add("set-clock");
      settingsAfterReturn(bench);
      const pause = () => {
        bench.copies = [{ vm: "a", state: "paused" }];
        bench.input({ kind: "changed" });
        bench.run(200_000);
      };
      if (seen === "before") pause();
      bench.clockFailure = "Guest agent is not responding";
      bench.held.clear();
      bench.run(200_000);
      bench.clockFailure = null;
      if (seen === "after") pause();
      bench.run(5 * SECOND_US);
      expect(bench.reasons.filter((code) => code.includes("CLOCK"))).toEqual(["VM_CLOCK_SET"]);
    },
  );

  it("is left to anyone who has paused the VM outside Quorate", () => {
    const bench = running();
    for (const instance of [{ state: "paused", held: true }, { state: "running" }] as const) {
      bench.copies = [{ vm: "a", ...instance }];
      bench.input({ kind: "changed" });
      bench.run(12 * SECOND_US);
    }
    expect(settingsAfterReturn(bench)).toBe(0);
  });
});
