import type { HostGrace } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import type { VmStep } from "../src/index.ts";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";

const SECOND_US = 1_000_000;
const GRACE: HostGrace = { epoch: 1, defaultUs: 8 * SECOND_US, vms: {} };
/** The view that `HostBench` gives a host which is out. */
const OUT = { view: { term: 1, number: 2 } };

function withGrace(grace = GRACE): HostBench {
  const bench = running();
  bench.assign([run()], { grace });
  bench.run(3 * SECOND_US);
  bench.done = [];
  return bench;
}

const lastOpening = (bench: HostBench) =>
  bench.done.flatMap((step) => (step.kind === "renew-gates" ? step.open : [])).at(-1);
const closesVm = (step: VmStep) => step.kind === "shut-gates" && step.vms.length > 0;
const disturbances = (bench: HostBench) =>
  bench
    .kinds()
    .filter((kind) => kind !== "renew-gates" && (kind !== "shut-gates" || bench.done.some(closesVm)));
const reported = (bench: HostBench) => bench.reports.at(-1);

describe("a VM with a lease grace", () => {
  it("has gates that outlast the lease by its own time, less the clock error", () => {
    const bench = withGrace({ ...GRACE, vms: { a: 2 * SECOND_US } });
    bench.run(SECOND_US);
    expect(lastOpening(bench)).toEqual({ vm: "a", network: true, storage: true, graceUs: 1_980_000 });
  });

  it("notices nothing of a shorter loss of the lease, even without a new order", () => {
    const bench = withGrace();
    bench.run(8 * SECOND_US, "none");
    expect(reported(bench)?.copies).toMatchObject([{ state: "running", confirmed: false, runsOn: true }]);
    bench.run(20 * SECOND_US);
    expect(disturbances(bench)).toEqual([]);
    expect(reported(bench)?.copies).toMatchObject([{ state: "running", confirmed: true }]);
    expect(bench.reasons.filter((code) => /RUNS_ON|VM_LEASE|GATE_LATE/.test(code))).toEqual([
      "VM_RUNS_ON",
      "VM_LEASE_REGAINED",
    ]);
  });

  it("has its tables checked meanwhile, as a renewal would", () => {
    const bench = withGrace();
    bench.run(3 * SECOND_US, "none");
    expect(bench.kinds().filter((kind) => kind === "shut-gates").length).toBeGreaterThan(6);
  });

  it("is paused when the grace ends, and then needs an order", () => {
    const bench = withGrace();
    bench.run(10 * SECOND_US, "none");
    bench.run(3 * SECOND_US);
    expect(bench.reasons).toContain("VM_LEASE_LAPSED");
    expect(reported(bench)?.copies).toMatchObject([{ state: "paused", confirmed: false }]);
  });

  it("is not reported as lapsed for a VM that has already ended", () => {
    const bench = running();
    bench.copies = [];
    bench.input({ kind: "changed" });
    bench.run(2 * SECOND_US);
    bench.assign([run()]);
    bench.run(2 * SECOND_US, "none");
    expect(bench.state.vms["a"]?.instance).toBeNull();
    expect(bench.reasons).not.toContain("VM_LEASE_LAPSED");
  });

  it.each([
    [GRACE, 1],
    [undefined, null],
  ])("lets its removed host be readmitted only by a master that knows of the grace", (grace, term) => {
    const bench = withGrace();
    bench.run(2 * SECOND_US, "out");
    expect(bench.clean).toBeNull();
    bench.assign([run()], { ...OUT, grace });
    expect([bench.clean, disturbances(bench)]).toEqual([term, []]);
  });

  it("is cut off at once when the master disowns it", () => {
    const bench = withGrace();
    bench.run(2 * SECOND_US, "out");
    bench.assign([{ kind: "destroy", vm: "a", owner: null, forget: false }], { ...OUT, grace: GRACE });
    expect(bench.done.filter((step) => closesVm(step) || step.kind === "destroy-instance")).toMatchObject([
      { kind: "shut-gates" },
      { kind: "destroy-instance" },
    ]);
  });

  it("is cut off at once when its host finds that it was suspended", () => {
    const bench = withGrace();
    bench.input({ kind: "clock-jumped" });
    bench.answerAll();
    expect(disturbances(bench)[0]).toBe("shut-gates");
  });

  it.each([
    [5 * SECOND_US, "running"],
    [SECOND_US / 2, "paused"],
  ])("that a new process finds with %i µs left and no lease is %s", (remainingUs, state) => {
    const bench = new HostBench([recordAt(OURS)], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs }];
    bench.run(3 * SECOND_US, "out");
    expect(reported(bench)?.copies).toMatchObject([{ state }]);
  });
});

describe("a host", () => {
  const SHORTER = { epoch: 2, defaultUs: 0, vms: {} };

  it("confirms a shorter grace only after a renewal has replaced the longer opening", () => {
    const bench = withGrace();
    expect(reported(bench)?.graceEpoch).toBe(1);
    bench.failing.add("renew-gates");
    bench.assign([run()], { grace: SHORTER });
    bench.run(3 * SECOND_US);
    expect(reported(bench)?.graceEpoch).toBeUndefined();
    bench.failing.clear();
    bench.run(3 * SECOND_US);
    expect(reported(bench)?.graceEpoch).toBe(2);
  });

  it("that is given no grace keeps its gates' end, and does not move it", () => {
    const bench = withGrace();
    bench.assign([run()]);
    bench.run(3 * SECOND_US);
    expect((lastOpening(bench)?.graceUs ?? 0) / SECOND_US).toBeCloseTo(5, 0);
  });

  it("forgets its grace when it is removed, and takes none without a lease", () => {
    const bench = withGrace();
    bench.run(SECOND_US, "out");
    bench.assign([run()], { ...OUT, grace: GRACE });
    bench.run(9 * SECOND_US);
    expect(lastOpening(bench)).toEqual({ vm: "a", network: true, storage: true });
  });
});
