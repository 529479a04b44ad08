import { expect, it } from "vitest";
import type { VmOrder } from "@quorate/contracts";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";

const VIEW = { term: 1, number: 2 };
const STOP: VmOrder = { kind: "stop", vm: "a", placement: OURS };
const DESTROY: VmOrder = { kind: "destroy", vm: "a", owner: 2, forget: false };

/** Removes the host from the view, and has the master confirm that the VM is still its own. */
function removed(bench: HostBench, order = run()): void {
  bench.run(1_200_000, "none");
  bench.run(200_000, "out");
  bench.assign([order], { view: VIEW });
}

function readmit(bench: HostBench): void {
  bench.term = 2;
  bench.run(200_000);
  bench.assign([run()]);
  bench.run(300_000);
}

it("a host whose pause of a VM waits for the closed gate is readmitted, and the VM then resumes", () => {
  const bench = running();
  bench.held.add("pause-instance");
  removed(bench);
  expect(bench.clean).toBeNull();
  bench.run(1_000_000, "out");
  expect(bench.clean).toBe(1);
  bench.done = [];
  readmit(bench);
  expect(bench.kinds().slice(0, 2)).toEqual(["reset-storage", "renew-gates"]);
  bench.held.clear();
  bench.run(300_000);
  expect(bench.copies).toEqual([{ vm: "a", state: "running" }]);
  expect(bench.kinds()).toContain("resume-instance");
  expect(bench.kinds()).not.toContain("destroy-instance");
});

it("the same holds after the pause has timed out, and no problem is left", () => {
  const bench = running();
  bench.failing.add("pause-instance");
  removed(bench);
  bench.run(100_000, "out");
  expect(bench.clean).toBe(1);
  readmit(bench);
  expect(bench.kinds()).toContain("resume-instance");
  bench.run(35_000_000);
  expect(bench.state.failedSteps).toEqual({});
});

it.each([
  ["has completed", undefined, true],
  ["waits", "held", undefined],
  ["has timed out", "failing", undefined],
] as const)("idle connections outlast a lost lease only after a pause: it %s", (_how, fault, keepsIdle) => {
  const bench = running();
  bench.done = [];
  if (fault !== undefined) bench[fault].add("pause-instance");
  removed(bench);
  bench.run(1_000_000, "out");
  readmit(bench);
  const resets = bench.done.filter((step) => step.kind === "reset-storage");
  expect(resets.map((step) => step.keepsIdle)).toEqual([keepsIdle]);
});

it("such a host is not readmitted while it has a VM that was given to another", () => {
  const bench = running();
  bench.held.add("pause-instance");
  removed(bench);
  bench.assign([DESTROY], { view: VIEW });
  bench.run(3_000_000, "out");
  expect(bench.clean).toBeNull();
});

/** Returns a host on which the order's step does not end. */
function hanging(step: "start-instance" | "receive-instance", order: VmOrder): HostBench {
  const bench = new HostBench();
  bench.run(1_200_000);
  bench.held.add(step);
  bench.assign([order]);
  bench.run(300_000);
  expect(bench.steps.map((each) => each.step.kind)).toEqual([step]);
  return bench;
}

it("a host is readmitted although a start has not ended", () => {
  const bench = hanging("start-instance", run());
  removed(bench, run());
  expect(bench.clean).toBeNull();
  bench.run(1_000_000, "out");
  expect(bench.clean).toBe(1);
});

it("it waits for the end of the start if the VM was given to another host", () => {
  const bench = hanging("start-instance", run());
  removed(bench, DESTROY);
  bench.run(3_000_000, "out");
  expect(bench.clean).toBeNull();
  expect(bench.kinds()).not.toContain("destroy-instance");
});

it("a host is readmitted although a resume waits for the closed gate", () => {
  const bench = running();
  removed(bench);
  bench.held.add("resume-instance");
  readmit(bench);
  expect(bench.steps.map((each) => each.step.kind)).toEqual(["resume-instance"]);
  bench.run(1_200_000, "none");
  bench.run(200_000, "out");
  bench.assign([run()], { view: { term: 2, number: 2 } });
  expect(bench.clean).toBeNull();
  bench.run(1_000_000, "out");
  expect(bench.clean).toBe(2);
});

it("the target of a live migration aborts a mount that waits for the closed gate, and is readmitted", () => {
  const incoming = { kind: "incoming", vm: "a", placement: OURS, from: 2, record: recordAt(OURS) } as const;
  const bench = hanging("receive-instance", incoming);
  removed(bench, DESTROY);
  bench.run(1_000_000, "out");
  expect(bench.kinds()).toContain("destroy-instance");
  expect(bench.clean).toBeNull();
  bench.failing.add("receive-instance");
  bench.held.clear();
  bench.run(500_000, "out");
  expect(bench.clean).toBe(1);
});

it("the kill is repeated once per token, because the step may begin to mount after the first one", () => {
  const incoming = { kind: "incoming", vm: "a", placement: OURS, from: 2, record: recordAt(OURS) } as const;
  const bench = hanging("receive-instance", incoming);
  removed(bench, DESTROY);
  bench.run(1_000_000, "out");
  bench.done = [];
  bench.run(3_000_000, "out");
  expect(bench.kinds().filter((kind) => kind === "destroy-instance").length).toBeOneOf([2, 3]);
});

it("a migration does not begin while the cancellation of the last one is in flight", () => {
  const migrate = (number: number): VmOrder => {
    return { kind: "migrate", vm: "a", placement: OURS, to: 2, target: { term: 1, number } };
  };
  const bench = running();
  bench.held.add("migrate-instance").add("cancel-migration");
  bench.assign([migrate(11)]);
  bench.assign([run()]);
  bench.failing.add("migrate-instance");
  bench.held.delete("migrate-instance");
  bench.run(100_000);
  const migrations = () => bench.kinds().filter((kind) => kind === "migrate-instance").length;
  bench.assign([migrate(12)]);
  bench.run(500_000);
  expect(migrations()).toBe(1);
  bench.held.clear();
  bench.run(100_000);
  expect(migrations()).toBe(2);
});

it("a host is readmitted although a live migration of its previous incarnation cannot be cancelled", () => {
  const bench = new HostBench([recordAt(OURS)], 2);
  bench.copies = [{ vm: "a", state: "migrating" }];
  bench.held.add("cancel-migration");
  removed(bench);
  bench.run(1_500_000, "out");
  expect(bench.clean).toBe(1);
});

it("a hold that ends while it mounts its storage keeps its gate until the mount is done", () => {
  const record = { ...recordAt(OURS), wanted: "stopped", hold: { id: "h", node: 1 } } as const;
  const bench = hanging("start-instance", { kind: "run", vm: "a", placement: OURS, record, waitUs: 0 });
  bench.done = [];
  bench.assign([STOP]);
  expect(bench.kinds()).not.toContain("shut-gates");
  bench.held.clear();
  bench.run(200_000);
  bench.assign([STOP]);
  expect(bench.kinds()).toContain("destroy-instance");
});
