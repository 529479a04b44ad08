import type { VmRecord, VmReport } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { forgottenVms } from "../src/forgotten.ts";
import { afterCommand, OPEN_POLICY, planWithout, vmsNotRunning } from "../src/index.ts";
import { instance, type MasterBench, record, withRunningVm } from "./support/master-bench.ts";
import { described } from "./support/readers.ts";

const ALL = [1, 2, 3];
const STORAGE = "10.0.0.9:10809";

const stuck = (master: MasterBench) => described(master).noOtherHost;

/** Returns a cluster in which node 2 runs the VM, and nodes 1 and 3 send these reports. */
function beside(
  one: Partial<VmReport>,
  three: Partial<VmReport>,
  change: Partial<VmRecord> = {},
): MasterBench {
  const master = withRunningVm({ storages: [STORAGE], ...change });
  master.hosts.set(1, { copies: [], records: [], change: one });
  master.hosts.set(3, { copies: [], records: [], change: three });
  master.advance(ALL);
  return master;
}

function run(master: MasterBench, node: number, vms: string[]): void {
  master.hosts.set(node, {
    copies: vms.map((vm) => instance({ vm })),
    records: vms.map((vm) => record({ vm })),
    change: {},
  });
  master.advance(ALL);
}

describe("a VM has no other host", () => {
  it.each<[Partial<VmReport>, string]>([
    [{ memoryMib: 1 }, "memory"],
    [{ storageGone: [STORAGE] }, "storage"],
    [{ hypervisorSilent: true }, "available"],
  ])("when all others report %o, as the forecast also shows", (change, objection) => {
    const master = beside(change, change);
    expect(stuck(master)).toMatchObject([{ vms: ["a"], why: mentioning("nodes 1, 3", objection) }]);
    expect(planWithout(master.state, [2], master.nowUs).left).toMatchObject([{ vm: "a" }]);
    expect(stuck(beside(change, {}))).toEqual([]);
  });

  it("for lack of room only if no host that may take it has another objection", () => {
    const full = { memoryMib: 1 };
    expect(stuck(beside(full, full))).toMatchObject([{ lacksRoom: true }]);
    expect(stuck(beside(full, { storageGone: [STORAGE] }))).toMatchObject([{ lacksRoom: false }]);
  });

  it("when one host is dead and the other is drained", () => {
    const master = withRunningVm({}, { policy: { ...OPEN_POLICY, blocked: [1] } });
    expect(stuck(master)).toEqual([]);
    master.fence(3);
    master.advance([1, 2]);
    expect(stuck(master)).toEqual([
      { vms: ["a"], why: expect.stringMatching(/node 1\b.*drained.*node 3\b.*available/), lacksRoom: false },
    ]);
  });

  it("when its apart group has a member on every host", () => {
    const master = withRunningVm({}, { policy: { ...OPEN_POLICY, apart: [["a", "b", "c"]] } });
    run(master, 1, ["b"]);
    expect(stuck(master)).toEqual([]);
    run(master, 3, ["c"]);
    expect(stuck(master)?.flatMap(({ vms }) => vms)).toEqual(["a", "b", "c"]);
  });

  it("when a member of its together group has a local disk, as the forecast also shows", () => {
    const master = withRunningVm({}, { policy: { ...OPEN_POLICY, together: [["a", "b"]] } });
    const records = [record(), record({ vm: "b", storage: "local" })];
    master.hosts.set(2, { copies: [instance(), instance({ vm: "b" })], records, change: {} });
    master.advance(ALL);
    expect(stuck(master)).toMatchObject([{ vms: ["a"] }]);
    expect(planWithout(master.state, [2], master.nowUs).placed).toEqual([]);
  });

  it("when all others lack something", () => {
    const master = withRunningVm();
    master.input({ kind: "lacks", lacks: { a: [{ what: "br0", nodes: [1, 3] }] } });
    expect(stuck(master)).toMatchObject([{ vms: ["a"] }]);
  });

  it("not because of its together group, which fails over with it", () => {
    const master = withRunningVm({}, { policy: { ...OPEN_POLICY, together: [["a", "b"]] } });
    run(master, 2, ["a", "b"]);
    expect(master.state.masterState?.table["b"]?.state.owner).toBe(2);
    expect(stuck(master)).toEqual([]);
  });
});

describe("a VM that should run", () => {
  const idle = (master: MasterBench) => vmsNotRunning(master.state, master.nowUs);

  it("counts as not running while its host's libvirt is silent", () => {
    const master = withRunningVm();
    master.hosts.set(2, { copies: [instance()], records: [record()], change: { hypervisorSilent: true } });
    master.advance(ALL);
    expect(idle(master)).toEqual(["a"]);
  });

  it("counts as not running when its guest has panicked, and when it waits for a host", () => {
    const master = withRunningVm();
    expect(idle(master)).toEqual([]);
    const copies = [instance({ state: "paused", held: true, pausedBy: "panic" })];
    master.hosts.set(2, { copies, records: [record()], change: {} });
    master.advance(ALL);
    expect(idle(master)).toEqual(["a"]);

    const waiting = beside({ memoryMib: 1 }, { memoryMib: 1 });
    waiting.fence(2);
    waiting.advance([1, 3]);
    expect(idle(waiting)).toEqual(["a"]);
  });
});

describe("a forgotten VM", () => {
  const forgotten = (change: Partial<VmRecord>, nodes = ALL) => {
    const stored = { node: 2, record: record(change) };
    const entry = afterCommand(stored, undefined, { by: null, settings: { wanted: "undefined" } });
    return forgottenVms({ a: entry }, new Map([["a", stored]]), nodes);
  };

  it("is named while its host may still run it", () => {
    expect(forgotten({})).toEqual([{ vm: "a", node: 2 }]);
  });

  it("is not named if it was stopped, as every renamed one is, or if its host was removed", () => {
    expect(forgotten({ wanted: "stopped", released: { to: null } })).toEqual([]);
    expect(forgotten({}, [1, 3])).toEqual([]);
  });
});
