import type { VmRecord } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";

const PAUSED = { vm: "a", state: "paused", held: true } as const;

/** Returns a new incarnation that finds the guest paused and its gates closed. */
function nextIncarnation(record: VmRecord | null | undefined): HostBench {
  if (record == null) throw new Error("nothing was on disk");
  const bench = new HostBench([record], 2);
  bench.copies = [PAUSED];
  bench.run(1_200_000);
  bench.assign([run()]);
  bench.run(400_000);
  return bench;
}

describe("a guest that was paused outside Quorate", () => {
  const pausedByOthers = () => {
    const bench = running();
    bench.copies = [PAUSED];
    bench.input({ kind: "changed" });
    bench.run(30_000_000);
    return bench;
  };

  it("is left alone and reported, and is reachable as soon as it is resumed", () => {
    const bench = pausedByOthers();
    expect(bench.kinds()).not.toContain("resume-instance");
    expect(bench.reasons.filter((code) => code === "VM_PAUSED")).toHaveLength(1);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ state: "paused", held: true, confirmed: true }]);
    const renewals = bench.done.flatMap((step) => (step.kind === "renew-gates" ? step.open : []));
    expect(renewals.every(({ network, storage }) => network && storage)).toBe(true);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.input({ kind: "changed" });
    bench.run(100_000);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ state: "running" }]);
    expect(bench.reports.at(-1)?.copies[0]).not.toHaveProperty("held");
    expect(bench.kinds()).not.toContain("pause-instance");
  });

  it("stays paused when the host loses and regains its quorum, with or without a restart of the process", () => {
    const bench = pausedByOthers();
    bench.run(1_500_000, "none");
    bench.run(500_000);
    bench.assign([run()]);
    bench.run(500_000);
    expect(bench.kinds()).not.toContain("resume-instance");
    expect(bench.state.vms["a"]?.open).toEqual({ network: true, storage: true });
    const next = nextIncarnation(bench.state.vms["a"]?.saved);
    expect(next.kinds()).not.toContain("resume-instance");
    expect(next.reports.at(-1)?.copies).toMatchObject([{ held: true }]);
  });

  it("is shut down when the operator wants it stopped", () => {
    const bench = pausedByOthers();
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(100_000);
    const kinds = bench.kinds();
    expect(kinds.indexOf("shutdown-instance")).toBeGreaterThan(kinds.indexOf("resume-instance"));
    expect(kinds).toContain("resume-instance");
  });
});

describe("a guest that was paused because the lease lapsed", () => {
  it("is marked as such on disk first, and is resumed by the next incarnation", () => {
    const bench = running();
    bench.held.add("save-records");
    bench.run(1_300_000, "none");
    expect(bench.kinds()).not.toContain("pause-instance");
    bench.held.clear();
    bench.run(50_000, "none");
    expect(bench.kinds()).toContain("pause-instance");
    expect(nextIncarnation(bench.state.vms["a"]?.saved).kinds()).toContain("resume-instance");
  });

  it("is paused even if the mark cannot be written", () => {
    const bench = running();
    bench.failing.add("save-records");
    bench.run(1_500_000, "none");
    expect(bench.kinds()).toContain("pause-instance");
  });

  it("is resumed though the pause was carried out after it had been given up", () => {
    const bench = running();
    bench.failing.add("pause-instance");
    bench.run(1_100_000, "none");
    bench.copies = [PAUSED];
    bench.input({ kind: "changed" });
    bench.run(1_000_000, "none");
    expect(bench.state.vms["a"]?.saved?.suspended).toBe(true);
    bench.failing.clear();
    bench.run(500_000);
    bench.assign([run()]);
    bench.run(1_000_000);
    expect(bench.kinds()).toContain("resume-instance");
    expect(bench.reasons).not.toContain("VM_PAUSED");
  });

  it.each(["under way", "given up"])(
    "is resumed by the next incarnation too if the lease returns while the pause is %s",
    (how) => {
      const bench = running();
      bench.held.add("resume-instance");
      if (how === "under way") bench.held.add("pause-instance");
      else bench.failing.add("pause-instance");
      bench.run(1_100_000, "none");
      bench.run(500_000);
      bench.assign([run()]);
      bench.run(1_000_000);
      expect(bench.state.vms["a"]?.instance?.state).toBe("running");
      expect(nextIncarnation(bench.state.vms["a"]?.saved).kinds()).toContain("resume-instance");
      bench.held.clear();
      bench.run(1_000_000);
      expect(bench.state.vms["a"]?.saved?.suspended).toBe(false);
    },
  );

  it("is resumed even if an older version paused it without a mark", () => {
    expect(nextIncarnation(recordAt(OURS)).kinds()).toContain("resume-instance");
  });
});
