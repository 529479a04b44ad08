import type { VmRecord } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { isLeftBehind } from "../src/agent/host-stop.ts";
import { OPEN_POLICY } from "../src/index.ts";
import { HostBench } from "./support/host-bench.ts";
import { asking, confirm, LOCAL, marked, savedOn, THIS_RELEASE } from "./support/marked.ts";
import { instance, MasterBench, record, withRunningVm } from "./support/master-bench.ts";

const markOn = (bench: HostBench) => savedOn(bench).unprotected;

/** Repeats the request to stop, as the supervisor does. The host is cut off. */
function stop(bench: HostBench, seconds: number, hostStaysUp: boolean): void {
  for (let second = 0; second < seconds; second += 1) {
    bench.input({ kind: "leave", leftUs: 600_000_000, hostStaysUp });
    bench.run(1_000_000, "none");
  }
}

function patient(bench: HostBench): HostBench {
  bench.input({ kind: "config", config: { ...bench.state.config, shutdownGraceUs: null } });
  return bench;
}

describe("the host of a VM with a local disk", () => {
  it("pauses it without a quorum until its mark is committed, and not afterwards", () => {
    const [early, late] = [asking(LOCAL, "bound"), marked(LOCAL, "bound")];
    for (const bench of [early, late]) bench.run(15_000_000, "none");
    expect(early.kinds()).toContain("pause-instance");
    expect(late.kinds()).not.toContain("pause-instance");
    expect(late.kinds()).not.toContain("shut-gates");
    expect(late.reasons).toContain("VM_RUNS_WITHOUT_QUORUM");
  });

  it.each<[string, Partial<VmRecord>]>([
    ["shared disks", {}],
    ["a disk on a SAN too", { ...LOCAL, fencedByStorage: true }],
  ])("does not mark a VM with %s", (_what, change) => {
    expect(markOn(asking(change, "bound"))).toBeUndefined();
  });

  it("ends the mark without an interruption once the disk is shared, but only under a lease", () => {
    const bench = marked(LOCAL, "bound");
    bench.run(2_000_000, "none");
    bench.input({ kind: "define", record: { ...savedOn(bench), storage: "shared" } });
    bench.run(2_000_000, "none");
    expect(markOn(bench)?.stage).toBe("open");
    bench.run(200_000);
    confirm(bench, "bound");
    bench.run(2_000_000);
    expect(markOn(bench)).toBeUndefined();
    expect(bench.kinds()).not.toContain("shut-gates");
  });

  it("ends the mark under a master that allows none", () => {
    const bench = marked(LOCAL, "bound");
    confirm(bench, undefined);
    bench.run(2_000_000);
    expect(markOn(bench)).toBeUndefined();
  });

  it("hands the mark to an operator who unprotects the VM, and lets none end it", () => {
    const bench = marked(LOCAL, "bound");
    const request = (isWanted: boolean) => {
      bench.input({ kind: "protection", vms: ["a"], protected: isWanted, by: null });
      bench.answerAll();
      return markOn(bench);
    };
    const { revision } = markOn(bench) ?? {};
    expect(request(true)).toEqual({ revision, stage: "open", cause: "disk" });
    expect(request(false)).toEqual({ revision, stage: "open" });
  });

  it("leaves it running when only Quorate stops, and shuts it down if a poweroff follows", () => {
    const bench = patient(marked(LOCAL, "bound"));
    stop(bench, 8, true);
    expect(bench.kinds()).not.toContain("shutdown-instance");
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ stays: true, unprotected: true }]);
    stop(bench, 1, false);
    expect(bench.kinds()).toContain("shutdown-instance");
  });

  it("waits for its shutdown at a poweroff, even after a restart without a quorum", () => {
    const bench = patient(new HostBench([savedOn(marked(LOCAL, "bound"))], 2));
    bench.copies = [{ vm: "a", state: "running" }];
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs: 10 ** 15 }];
    bench.run(2_000_000, "out");
    stop(bench, 20, false);
    expect(bench.kinds()).toContain("shutdown-instance");
    expect(bench.kinds()).not.toContain("destroy-instance");
    expect(isLeftBehind(bench)).toBe(false);
    bench.copies = [];
    stop(bench, 7, false);
    expect(isLeftBehind(bench)).toBe(true);
  });
});

it("a VM on its host's own network has a mark until its host has learnt that it may leave", () => {
  const bench = marked({ hostNetworks: ["default"], keepsNetworks: true }, "bound");
  expect(markOn(bench)).toMatchObject({ stage: "open", cause: "network" });
  expect(savedOn(bench).soleHost).toBeUndefined();
  bench.input({
    kind: "config",
    config: { ...bench.state.config, rules: [{ vm: "a", leaveNetwork: true }] },
  });
  bench.run(2_000_000);
  expect(markOn(bench)).toBeUndefined();
});

it("a host protects its VMs again once its lease has held for ten tokens after a departure", () => {
  const bench = marked({}, "all");
  confirm(bench, "bound");
  bench.run(30_000_000, "none");
  bench.run(200_000);
  confirm(bench, "bound");
  bench.run(9_000_000);
  expect(markOn(bench)).toMatchObject({ stage: "open", cause: "departure" });
  bench.run(3_000_000);
  expect(markOn(bench)).toBeUndefined();
  expect(bench.kinds()).not.toContain("pause-instance");
});

describe("the master", () => {
  const BOUND = { ...LOCAL, unprotected: { revision: 1, stage: "open", cause: "disk" } } as const;

  it.each([
    [true, "run"],
    [false, "stop"],
  ])("answers a stopping host that says stays=%s of a bound VM with %s", (stays, kind) => {
    const master = withRunningVm(BOUND);
    const copies = [instance({ unprotected: true, stays })];
    master.hosts.set(2, { copies, records: [record(BOUND)], change: { leaving: true } });
    master.advance([1, 2, 3], 5_000_000);
    expect(master.orderTo(2)?.kind).toBe(kind);
  });

  it("still switches the host of a bound VM off for another VM", () => {
    const master = withRunningVm(BOUND, { devices: [2] });
    master.hosts.get(2)?.copies.push(instance({ vm: "b" }));
    master.hosts.get(2)?.records.push(record({ vm: "b", gated: false }));
    master.advance([1, 2, 3]);
    master.fence(2);
    master.advance([1, 3], 5_000_000);
    expect(master.asked).toMatchObject([{ node: 2 }]);
  });

  it.each([
    [undefined, "VM_HOST_NETWORK"],
    [true, "VM_NEEDS_HUMAN"],
  ])("does not start a silent host's VM on NAT with leave_network %s", (leaveNetwork, code) => {
    const rules = leaveNetwork === undefined ? [] : [{ vm: "a", leaveNetwork }];
    const master = new MasterBench({ policy: { ...OPEN_POLICY, rules } });
    const unprotected = { ...BOUND.unprotected, cause: "network" } as const;
    master.fence(2);
    master.replica([
      { node: 2, record: record({ hostNetworks: ["default"], keepsNetworks: true, unprotected }) },
    ]);
    master.advance([1, 3], 5_000_000);
    expect([master.blockedFor(), master.runsAt()]).toEqual([code, []]);
  });

  it("has the other hosts mark all VMs when a stop takes the quorum away", () => {
    const master = withRunningVm();
    for (const [node, host] of master.hosts)
      host.change = { ...THIS_RELEASE, ...(node === 3 && { leaving: true, takesQuorum: true }) };
    master.advance([1, 2, 3]);
    expect([2, 3].map((node) => master.assignments.get(node)?.mayMark)).toEqual(["all", "bound"]);
  });
});
