import type { VmRecord, VmReport } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import {
  afterCommand,
  forgottenVms,
  OPEN_POLICY,
  planWithout,
  vmsNotRunning,
  vmsWithoutOtherHost,
} from "../src/index.ts";
import { copy, type Desk, record, standing } from "./vm-desk.ts";

const ALL = [1, 2, 3];
const STORAGE = "10.0.0.9:10809";

const stuck = (desk: Desk) => vmsWithoutOtherHost(desk.state, desk.nowUs);

/** Returns a cluster in which node 2 runs the VM, and nodes 1 and 3 send these reports. */
function beside(one: Partial<VmReport>, three: Partial<VmReport>, change: Partial<VmRecord> = {}): Desk {
  const desk = standing({ storages: [STORAGE], ...change });
  desk.hosts.set(1, { copies: [], records: [], change: one });
  desk.hosts.set(3, { copies: [], records: [], change: three });
  desk.go(ALL);
  return desk;
}

function run(desk: Desk, node: number, vms: string[]): void {
  desk.hosts.set(node, {
    copies: vms.map((vm) => copy({ vm })),
    records: vms.map((vm) => record({ vm })),
    change: {},
  });
  desk.go(ALL);
}

describe("a VM has no other host", () => {
  it.each<[Partial<VmReport>, string]>([
    [{ memoryMib: 1 }, "not enough memory"],
    [{ storageGone: [STORAGE] }, "no access to its storage"],
    [{ hypervisorSilent: true }, "not available"],
  ])("when all others report %o, as the forecast also shows", (change, objection) => {
    const desk = beside(change, change);
    expect(stuck(desk)).toEqual([{ vms: ["a"], why: `nodes 1, 3: ${objection}` }]);
    expect(planWithout(desk.state, [2], desk.nowUs).left).toMatchObject([{ vm: "a" }]);
    expect(stuck(beside(change, {}))).toEqual([]);
  });

  it("when one host is dead and the other is drained", () => {
    const desk = standing({}, { policy: { ...OPEN_POLICY, blocked: [1] } });
    expect(stuck(desk)).toEqual([]);
    desk.fence(3);
    desk.go([1, 2]);
    expect(stuck(desk)).toEqual([{ vms: ["a"], why: "node 1: drained; node 3: not available" }]);
  });

  it("when its apart group has a member on every host", () => {
    const desk = standing({}, { policy: { ...OPEN_POLICY, apart: [["a", "b", "c"]] } });
    run(desk, 1, ["b"]);
    expect(stuck(desk)).toEqual([]);
    run(desk, 3, ["c"]);
    expect(stuck(desk)?.flatMap(({ vms }) => vms)).toEqual(["a", "b", "c"]);
  });

  it("when a member of its together group has a local disk, as the forecast also shows", () => {
    const desk = standing({}, { policy: { ...OPEN_POLICY, together: [["a", "b"]] } });
    const records = [record(), record({ vm: "b", storage: "local" })];
    desk.hosts.set(2, { copies: [copy(), copy({ vm: "b" })], records, change: {} });
    desk.go(ALL);
    expect(stuck(desk)).toMatchObject([{ vms: ["a"] }]);
    expect(planWithout(desk.state, [2], desk.nowUs).placed).toEqual([]);
  });

  it("when all others lack something, unless that is no obstacle", () => {
    const desk = standing();
    desk.input({ kind: "lacks", lacks: { a: [{ what: "br0", nodes: [1, 3] }] } });
    expect(stuck(desk)).toMatchObject([{ vms: ["a"] }]);
    expect(vmsWithoutOtherHost(desk.state, desk.nowUs, () => false)).toEqual([]);
  });

  it("not because of its together group, which fails over with it", () => {
    const desk = standing({}, { policy: { ...OPEN_POLICY, together: [["a", "b"]] } });
    run(desk, 2, ["a", "b"]);
    expect(desk.state.masterState?.table["b"]?.owner).toBe(2);
    expect(stuck(desk)).toEqual([]);
  });
});

describe("a VM that should run", () => {
  const idle = (desk: Desk) => vmsNotRunning(desk.state, desk.nowUs);

  it("counts as not running while its host's libvirt is silent", () => {
    const desk = standing();
    desk.hosts.set(2, { copies: [copy()], records: [record()], change: { hypervisorSilent: true } });
    desk.go(ALL);
    expect(idle(desk)).toEqual(["a"]);
  });

  it("counts as not running when its guest has panicked, and when it waits for a host", () => {
    const desk = standing();
    expect(idle(desk)).toEqual([]);
    const copies = [copy({ state: "paused", held: true, pausedBy: "panic" })];
    desk.hosts.set(2, { copies, records: [record()], change: {} });
    desk.go(ALL);
    expect(idle(desk)).toEqual(["a"]);

    const waiting = beside({ memoryMib: 1 }, { memoryMib: 1 });
    waiting.fence(2);
    waiting.go([1, 3]);
    expect(idle(waiting)).toEqual(["a"]);
  });
});

describe("a forgotten VM", () => {
  const forgotten = (change: Partial<VmRecord>, nodes = ALL) => {
    const kept = { node: 2, record: record(change) };
    const entry = afterCommand(kept, undefined, { by: null, settings: { wanted: "undefined" } });
    return forgottenVms({ a: entry }, new Map([["a", kept]]), nodes);
  };

  it("is named while its host may still run it", () => {
    expect(forgotten({})).toEqual([{ vm: "a", node: 2 }]);
  });

  it("is not named if it was stopped, as every renamed one is, or if its host was removed", () => {
    expect(forgotten({ wanted: "stopped", released: { to: null } })).toEqual([]);
    expect(forgotten({}, [1, 3])).toEqual([]);
  });
});
