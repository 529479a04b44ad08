import { describe, expect, it } from "vitest";
import { type HostBench, running } from "./support/host-bench.ts";

/** Simulates QEMU pausing the VM for a disk error, and libvirt's notification of it. */
function diskError(bench: HostBench): void {
  bench.copies = [{ vm: "a", state: "paused" }];
  bench.input({ kind: "changed" });
}

const resumes = (bench: HostBench) => bench.kinds().filter((kind) => kind === "resume-instance").length;

/** Completes a held step with an outcome that has become outdated. */
function answerLate(bench: HostBench, outcome: Parameters<HostBench["input"]>[0] & { kind: "done" }): void {
  bench.held.clear();
  bench.steps = bench.steps.filter(({ id }) => id !== outcome.id);
  bench.input(outcome);
}

it("a host repeats its report with every second grant, and needs no timer for it", () => {
  const bench = running();
  bench.reports = [];
  for (let grant = 0; grant < 8; grant += 1) {
    bench.nowUs += 252_000;
    bench.grant("lease");
    if (grant > 1) expect(bench.wakeAtUs).toBeGreaterThan(bench.nowUs + 252_000);
  }
  expect(bench.reports).toHaveLength(4);
  // The sequence number comes last, so that receivers can skip parsing a report whose rest is unchanged.
  expect(JSON.stringify(bench.reports[0])).toMatch(/,"sequence":\d+\}$/);
});

it("a renewal that the host's own close has voided is not a failure", () => {
  const bench = running();
  bench.held.add("renew-gates");
  bench.run(300_000);
  bench.grant("out");
  expect(bench.kinds()).toContain("shut-gates");
  bench.failing.add("renew-gates");
  bench.held.clear();
  bench.answerAll();
  expect(bench.kinds()).toContain("renew-gates");
  expect(bench.reasons).not.toContain("TOOL_FAILED");
});

describe("a guest that is paused for a disk error on a busy host", () => {
  it("is resumed at once, even if the pause happened during an inspection", () => {
    const bench = running();
    bench.held.add("inspect-instances");
    bench.input({ kind: "changed" });
    const id = bench.steps[0]?.id ?? 0;
    diskError(bench);
    const outcome = { kind: "instances-seen" as const, instances: [{ vm: "a", state: "running" as const }] };
    answerLate(bench, { kind: "done", id, outcome });
    bench.run(100_000);
    expect(resumes(bench)).toBe(1);
    expect(bench.reasons).toContain("VM_DISK_PAUSE");
  });

  it("is resumed even if the pause happened before its last resume completed", () => {
    const bench = running();
    bench.held.add("resume-instance");
    diskError(bench);
    bench.run(50_000);
    const id = bench.steps[0]?.id ?? 0;
    diskError(bench);
    bench.run(50_000);
    answerLate(bench, { kind: "done", id, outcome: { kind: "done" } });
    bench.run(500_000);
    expect(resumes(bench)).toBe(1);
  });

  it("gets no back-off for pauses that were caused by gaps in its gate", () => {
    const bench = running();
    for (let round = 1; round <= 8; round += 1) {
      bench.failing.add("renew-gates");
      bench.run(1_000_000);
      bench.failing.clear();
      bench.run(500_000);
      diskError(bench);
      bench.run(50_000);
      expect(resumes(bench)).toBe(round);
    }
  });
});

describe("gates whose renewal comes too late", () => {
  it("are retried with a longer permit", () => {
    const bench = running();
    bench.failing.add("renew-gates");
    bench.run(600_000);
    const permits = bench.done.flatMap((step) => (step.kind === "renew-gates" ? step.permitUs / 1000 : []));
    expect(permits.slice(0, 4)).toEqual([50, 100, 200, 200]);
  });

  it("are reported only if they expired meanwhile", () => {
    const bench = running();
    for (const failingUs of [300_000, 1_000_000]) {
      expect(bench.reasons).not.toContain("VM_GATE_LATE");
      bench.failing.add("renew-gates");
      bench.run(failingUs);
      bench.failing.clear();
      bench.run(1_500_000);
    }
    expect(bench.reasons.slice(-2)).toEqual(["VM_GATE_LATE", "VM_REACHABLE"]);
  });
});
