import type { MovePlan, MovePurpose } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { HostBench, OURS } from "../support/host-bench.ts";
import { type ClusterSpec, masterOf, planned } from "../support/layouts.ts";
import { record } from "../support/master-bench.ts";

const HOSTS = [1000, 1000, 1000];
const AUTOMATIC = { rebalance: { thresholdPercent: 10, cooldownMs: 5000 } };

const routes = ({ moves }: MovePlan) => moves.map(({ vm, to }) => `${vm}>${to}`);
const onFirst = (...names: string[]) => names.map((vm) => ({ vm, at: 1 }));

/** Returns the VMs whose live migration begins within this time. */
function movedWithin(master: ReturnType<typeof masterOf>, seconds: number): unknown[] {
  master.advance([1, 2, 3], seconds * 1_000_000);
  return master.recorded.filter(({ code }) => code === "VM_MOVING").map(({ facts }) => facts?.["vm"]);
}

describe("the plan of `quorate rebalance`", () => {
  it("gives each move with its gain, and stops at the limit", () => {
    const master = masterOf({ hosts: HOSTS, vms: onFirst("a", "b", "c") });
    expect(planned(master)).toMatchObject({
      moves: [
        { vm: "a", to: 2, fromPercent: { before: 30, after: 20 }, toPercent: { before: 0, after: 10 } },
        { vm: "b", to: 3, fromPercent: { before: 20, after: 10 } },
      ],
      end: "even",
    });
    expect(planned(master, { cause: "rebalance", limit: 1 })).toMatchObject({
      moves: [{ vm: "a" }],
      end: "limit",
    });
  });

  it.each<[string, Partial<ClusterSpec["vms"][number]>]>([
    ["host only", { storage: "local" }],
    ["snapshot", { storage: "local", snapshot: "/overlay" }],
    ["unprotected", { unprotected: { revision: 1, stage: "open" } }],
    ["restart", { move: "restart" }],
    ["paused", { instance: { state: "paused", held: true } }],
    ["not ready", { instance: { health: { state: "booting" } } }],
  ])("leaves a VM in place, and says: %s", (why, change) => {
    const vms = onFirst("a", "b").map((vm) => ({ ...vm, ...change }));
    const master = masterOf({ hosts: HOSTS, vms, policy: { rules: [{ vm: "a", prefer: [2] }] } });
    expect(planned(master)).toMatchObject({
      moves: [],
      stays: [{ vm: "a", why: mentioning(why) }],
      end: "no-move",
    });
  });

  it("does not fill the only host on which a large VM could be restarted", () => {
    const vms = [
      { vm: "big", at: 1, memoryMib: 950 },
      ...["a", "b", "c"].map((vm) => ({ vm, at: 2, memoryMib: 200 })),
    ];
    expect(planned(masterOf({ hosts: [1600, 1000, 1000], vms }))).toMatchObject({
      moves: [],
      end: "tolerance",
    });
  });

  it("satisfies rules on hosts that are even, and uses neither a drained nor an unhealthy host", () => {
    const policy = { softApart: [["a", "b"]], blocked: [2] };
    const master = masterOf({ hosts: [1e6, 1e6, 1e6, 1e6], vms: onFirst("a", "b"), policy });
    master.unwell = [{ node: 3, writes: true }];
    master.sendQuorumStatus();
    expect(routes(planned(master))).toEqual(["a>4"]);
  });

  it("moves a VM to one of its hosts, unless fewer hosts could then fail", () => {
    const within = (hosts: number[]) =>
      planned(masterOf({ hosts: HOSTS, vms: onFirst("a"), policy: { rules: [{ vm: "a", hosts }] } }));
    expect(within([3])).toMatchObject({ moves: [], stays: [{ vm: "a", why: mentioning("node 3") }] });
    expect(routes(within([2, 3]))).toEqual(["a>2"]);
  });
});

describe("a planned move", () => {
  const purpose: MovePurpose = { cause: "rebalance", from: 1, why: "to even out the load" };

  it.each<[string, Partial<ClusterSpec>]>([
    ["apart", { vms: [...onFirst("a"), { vm: "b", at: 2 }], policy: { apart: [["a", "b"]] } }],
    ["restart", { vms: [{ vm: "a", at: 1, move: "restart" }] }],
    ["no longer on node 1", { vms: [{ vm: "a", at: 3 }] }],
  ])("is refused if the cluster has changed: %s", (why, spec) => {
    const master = masterOf({ hosts: HOSTS, vms: [], ...spec });
    master.input({ kind: "move", vm: "a", to: 2, purpose });
    expect(movedWithin(master, 3)).toEqual([]);
    expect(master.codes).not.toContain("VM_RESTARTING");
    expect(master.state.masterState?.refusals["a"]?.why).toContain(why);
  });
});

describe("the return after a drain", () => {
  const left = (vm: string, at: number, memoryMib = 100) => ({
    ...{ vm, at, memoryMib },
    moved: { cause: "drain", to: at, drainedFrom: 1 },
  });
  const back = (spec: Omit<ClusterSpec, "hosts">) =>
    planned(masterOf({ hosts: [1000, 2000, 2000], ...spec }), { cause: "undrain", node: 1 });

  it("brings an affinity group back whole or not at all", () => {
    const policy = { together: [["a", "b"]] };
    expect(routes(back({ vms: [left("a", 2), left("b", 2), { vm: "c", at: 2 }], policy }))).toEqual([
      "a>1",
      "b>1",
    ]);
    const plan = back({ vms: [left("a", 2, 600), left("b", 2, 600), left("c", 3)], policy });
    expect([routes(plan), plan.stays.map(({ vm }) => vm)]).toEqual([["c>1"], ["b", "a"]]);
  });

  it("takes local disks along only if asked to, and only if the VM fits", () => {
    const local = (vm: string, memoryMib: number) => ({
      ...left(vm, 2, memoryMib),
      storage: "local" as const,
    });
    const master = masterOf({
      hosts: [1000, 2000, 2000],
      vms: [local("a", 100), local("b", 1500), left("c", 3)],
    });
    expect(routes(planned(master, { cause: "undrain", node: 1 }))).toEqual(["c>1"]);
    const { moves, stays } = planned(master, { cause: "undrain", node: 1, withDisks: true });
    expect(moves.map(({ vm, withDisks }) => [vm, withDisks])).toEqual([
      ["a", true],
      ["c", undefined],
    ]);
    expect(stays).toMatchObject([{ vm: "b", why: mentioning("memory") }]);
  });

  it("leaves a VM that would fail back at once", () => {
    const plan = back({ vms: [left("a", 2)], policy: { rules: [{ vm: "a", prefer: [2], failback: true }] } });
    expect(plan).toMatchObject({ moves: [], stays: [{ vm: "a" }] });
  });
});

describe("automatic rebalancing", () => {
  const vms = onFirst("a", "b", "c");

  it("waits for its cool-down, and makes one move at a time", () => {
    const master = masterOf({ hosts: HOSTS, vms, policy: AUTOMATIC });
    expect([movedWithin(master, 4), movedWithin(master, 2), movedWithin(master, 20)]).toEqual([
      [],
      ["a"],
      ["a"],
    ]);
  });

  it("does nothing by default, or up to its threshold", () => {
    const rebalance = { thresholdPercent: 30, cooldownMs: 0 };
    for (const policy of [{}, { rebalance }])
      expect(movedWithin(masterOf({ hosts: HOSTS, vms, policy }), 15)).toEqual([]);
  });

  it("is off while the cluster is disarmed", () => {
    const master = masterOf({ hosts: HOSTS, vms, policy: AUTOMATIC });
    master.disarmed = true;
    expect(movedWithin(master, 15)).toEqual([]);
  });

  it("passes over the VMs that an operator has placed, or that it has moved today", () => {
    const marked = [
      { vm: "a", at: 1, moved: { cause: "operator", to: 1, isOld: true } },
      { vm: "b", at: 1, moved: { cause: "rebalance", to: 2 } },
      { vm: "c", at: 1, moved: { cause: "rebalance", to: 1, isOld: true } },
    ];
    expect(movedWithin(masterOf({ hosts: HOSTS, vms: marked, policy: AUTOMATIC }), 6)).toEqual(["c"]);
  });
});

it("a mark is old once the VM has run on its host for a day", () => {
  const stored = record({ placement: OURS, moved: { cause: "failback", to: 1, failbacks: 2 } });
  const host = new HostBench([stored]);
  host.copies = [{ vm: "a", state: "running" }];
  const markAfter = (hours: number) => {
    host.nowUs += hours * 3_600_000_000;
    host.run(300_000);
    host.assign([{ kind: "run", vm: "a", placement: OURS, record: stored, waitUs: 0 }]);
    host.run(300_000);
    return host.reports.at(-1)?.records[0]?.moved;
  };
  expect([markAfter(0), markAfter(23)]).toEqual([stored.moved, stored.moved]);
  expect(markAfter(25)).toEqual({ cause: "failback", to: 1, isOld: true });
});
