import { type LeaseGrace, type VmRecord, type VmReport } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import type { RelocatorConfig } from "../src/index.ts";
import { graceFor } from "../src/lease-grace.ts";
import { instance, MasterBench, record, SETTLE_US, TOKEN_US } from "./support/master-bench.ts";

const SECOND_US = 1_000_000;
const ALL = [1, 2, 3];
const table = (seconds: number, nodes = ALL) => ({ nodes, defaultUs: seconds * SECOND_US, vms: {} });
const NONE = table(0, []);

/** Node 2 runs the VM, and the master has read this grace. */
function cluster(
  grace: LeaseGrace | undefined,
  config: Partial<RelocatorConfig> = {},
  change: Partial<VmRecord> = {},
): MasterBench {
  const master = new MasterBench(config);
  master.hosts.set(2, { copies: [instance()], records: [record(change)], change: {} });
  master.input({ kind: "desired", changed: [], grace, isComplete: true, term: master.term });
  for (const node of ALL) master.answer(node);
  master.replica();
  master.advance(ALL);
  return master;
}

function report(master: MasterBench, node: number, change: Partial<VmReport>): void {
  Object.assign(master.hosts.get(node)?.change ?? {}, change);
}

function lose(master: MasterBench, change: { isOff?: true } = {}): void {
  master.fence(2);
  const times = { heardAtUs: master.nowUs - 1_020_000, leaseEndUs: master.nowUs };
  master.fences = master.fences.map((fence) => ({ ...fence, ...times, ...change }));
}

/** Returns the seconds until the VM may start elsewhere. */
function secondsToStart(master: MasterBench): number {
  const fromUs = master.nowUs;
  while (!master.codes.includes("VM_PLACED") && master.nowUs < fromUs + 60 * SECOND_US)
    master.advance([1, 3], 100_000);
  return ((master.state.masterState?.table["a"]?.notBeforeUs ?? 0) - fromUs) / SECOND_US;
}

it.each([
  [1, 3],
  [3, 1],
])("a host with a release before 1.1.0 gets no VM: not node %i, but node %i", (older, other) => {
  const master = cluster(undefined);
  report(master, older, { features: ["cluster-records"] });
  master.advance(ALL);
  lose(master);
  master.advance([1, 3], 20 * SECOND_US);
  expect(master.runsAt().filter((node) => node !== 2)).toEqual([other]);
});

describe("the lease grace", () => {
  it.each([
    [0, 0],
    [1, 0],
    [10, 8_509_803],
    [300, 29 * SECOND_US],
  ])("for a relocate_after of %i s is %i µs", (seconds, graceUs) => {
    expect(graceFor(seconds * SECOND_US, { tokenUs: TOKEN_US, storageSettleUs: SETTLE_US })).toBe(graceUs);
  });

  it("is explained once if a host that has never reported keeps it off", () => {
    const master = cluster(undefined, { relocateAfterUs: 10 * SECOND_US, nodes: [...ALL, 4] });
    master.advance(ALL, 70 * SECOND_US);
    expect(master.graces).toEqual([]);
    const reasons = master.recorded.filter(({ code }) => code === "VM_NO_LEASE_GRACE");
    expect(reasons).toMatchObject([{ facts: { nodes: "4" } }]);
  });

  it("ends when a host rejoins with a release before 1.1.0, which as master would not wait for it", () => {
    const granted = { ...table(0), defaultUs: 8_509_803 };
    const master = cluster({ epoch: 1, granted }, { relocateAfterUs: 10 * SECOND_US });
    expect(master.graces).toEqual([]);
    report(master, 3, { features: ["cluster-records", "replicated-disks"] });
    master.advance(ALL, 70 * SECOND_US);
    expect(master.graces[0]).toEqual({ epoch: 2, granted: NONE, earlier: granted });
    const reasons = master.recorded.filter(({ code }) => code === "VM_NO_LEASE_GRACE");
    expect(reasons).toMatchObject([
      { message: expect.stringContaining("node 3 runs a release before 1.1.0") },
    ]);
  });

  it("does not delay the start that relocate_after allows", () => {
    const granted = { ...table(0), defaultUs: 8_509_803 };
    const master = cluster({ epoch: 1, granted }, { relocateAfterUs: 10 * SECOND_US });
    lose(master);
    expect(secondsToStart(master)).toBeCloseTo(9, 1);
  });

  it("has not ended while the host may have been readmitted before its end", () => {
    const master = cluster({ epoch: 1, granted: table(5) });
    lose(master);
    master.viewHeldAtUs = master.nowUs + 4 * SECOND_US;
    master.advance([1, 3], 6 * SECOND_US);
    expect(master.codes).not.toContain("VM_PLACED");
    master.viewHeldAtUs = null;
    master.advance([1, 3], 100_000);
    expect(master.codes).toContain("VM_PLACED");
  });

  it("delays a start after relocate_after was lowered, unless it is one of two hosts and off", () => {
    const lowered = { epoch: 2, granted: NONE, earlier: table(20) };
    const [silent, off] = [cluster(lowered), cluster(lowered)];
    lose(silent);
    lose(off, { isOff: true });
    expect(secondsToStart(silent)).toBeCloseTo(20.7, 1);
    expect(secondsToStart(off)).toBeCloseTo(0.3, 1);
  });

  it("delays a start after the host has left the node list", () => {
    const master = cluster({ epoch: 1, granted: table(5) });
    master.members = [1, 3];
    master.input({ kind: "config", config: { ...master.state.config, nodes: [1, 3] } });
    expect(secondsToStart(master)).toBeCloseTo(6.5, 1);
  });

  it("is not shortened by an operator who says that the host is off", () => {
    const master = cluster({ epoch: 1, granted: table(5) });
    lose(master);
    master.advance([1, 3], 2 * SECOND_US);
    master.input({ kind: "confirm-off", node: 2 });
    expect(master.state.masterState?.proofs[2]).toBeDefined();
    expect(secondsToStart(master)).toBeCloseTo(3.4, 1);
  });

  it("does not begin again when a lost host leaves the node list", () => {
    const master = cluster({ epoch: 1, granted: table(5) });
    lose(master);
    master.advance([1, 3], 2 * SECOND_US);
    master.fences = [];
    master.input({ kind: "config", config: { ...master.state.config, nodes: [1, 3] } });
    expect(secondsToStart(master)).toBeCloseTo(3.4, 1);
  });

  it("is no reason to switch a host off", () => {
    const master = cluster({ epoch: 1, granted: table(5) }, { devices: ALL });
    lose(master);
    secondsToStart(master);
    expect(master.asked).toEqual([]);
  });
});

describe("the master", () => {
  const WAIT = { relocateAfterUs: 10 * SECOND_US };

  it("gives a grace to the hosts only once it is committed", () => {
    const master = cluster(undefined, WAIT, { relocateAfterMs: 0 });
    const granted = { nodes: ALL, defaultUs: 8_509_803, vms: { a: 0 } };
    expect([master.graces.at(-1), master.assignments.get(2)?.grace]).toEqual([
      { epoch: 1, granted },
      undefined,
    ]);
    master.input({ kind: "desired", changed: [], grace: master.graces.at(-1), isComplete: false, term: 2 });
    expect(master.assignments.get(2)?.grace).toEqual({ epoch: 1, defaultUs: 8_509_803, vms: { a: 0 } });
  });

  it("forgets a longer grace once each host has confirmed the shorter one, or has lost its gates", () => {
    const master = cluster({ epoch: 2, granted: NONE, earlier: table(5) });
    for (const node of [1, 3]) report(master, node, { graceEpoch: 2 });
    report(master, 2, { graceEpoch: 1 });
    master.advance(ALL, 10 * SECOND_US);
    lose(master);
    master.advance([1, 3], 5 * SECOND_US);
    expect(master.graces).toEqual([]);
    master.advance([1, 3], SECOND_US);
    expect(master.graces).toEqual([{ epoch: 3, granted: NONE }]);
  });
});
