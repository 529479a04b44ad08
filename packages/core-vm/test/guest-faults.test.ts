import { describe, expect, it } from "vitest";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";

function fails(bench: HostBench, pausedBy: "panic" | "watchdog"): void {
  bench.copies = [{ vm: "a", state: "paused", pausedBy }];
  bench.input({ kind: "changed" });
  bench.run(300_000);
}

describe.each(["panic", "watchdog"] as const)("a guest that was paused by its %s", (pausedBy) => {
  const reported = [{ state: "paused", held: true, pausedBy }];

  it("is reported once, and not resumed", () => {
    const bench = running();
    bench.reasons = [];
    fails(bench, pausedBy);
    bench.run(6_000_000);
    expect(bench.reasons).toEqual(["VM_GUEST_FAILED"]);
    expect(bench.kinds()).not.toContain("resume-instance");
    expect(bench.reports.at(-1)?.copies).toMatchObject(reported);
  });

  it("is not resumed by a new process either, even if the last one meant to pause it", () => {
    const bench = new HostBench([{ ...recordAt(OURS), suspended: true }], 2);
    fails(bench, pausedBy);
    bench.run(1_200_000);
    bench.assign([run()]);
    bench.run(500_000);
    expect(bench.kinds()).not.toContain("resume-instance");
    expect(bench.reports.at(-1)?.copies).toMatchObject(reported);
  });

  it("is running again once somebody resumes it", () => {
    const bench = running();
    fails(bench, pausedBy);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.input({ kind: "changed" });
    bench.run(100_000);
    expect(bench.reports.at(-1)?.copies).toEqual([
      { vm: "a", state: "running", placement: OURS, confirmed: true, wasOut: false },
    ]);
  });

  it("is destroyed without a shutdown request when it is to be stopped", () => {
    const bench = running();
    fails(bench, pausedBy);
    for (let times = 0; times < 5; times += 1) {
      bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
      bench.run(200_000);
    }
    expect(bench.kinds().filter((kind) => kind.endsWith("-instance"))).toEqual(["destroy-instance"]);
    expect(bench.reports.at(-1)?.records).toMatchObject([{ released: { to: null } }]);
  });
});
