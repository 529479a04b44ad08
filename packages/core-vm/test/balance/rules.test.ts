import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import {
  OPEN_POLICY,
  plan,
  planArrival,
  type PlanPolicy,
  type PlanVm,
  planWithout,
} from "../../src/index.ts";
import { masterOf } from "../support/layouts.ts";
import type { MasterBench } from "../support/master-bench.ts";
import { described } from "../support/readers.ts";

const NODES = [1, 2, 3].map((node) => ({ node, memoryMib: 1000, vcpus: 100 }));
const HOSTS = [1000, 1000, 1000];

function vmOf(vm: string, change: Partial<PlanVm> = {}): PlanVm {
  return { vm, memoryMib: 100, vcpus: 1, prio: 0, at: null, only: null, avoid: [], ...change };
}

function placed(vms: PlanVm[], policy: Partial<PlanPolicy>, nodes = NODES) {
  return Object.fromEntries(plan(nodes, vms, { ...OPEN_POLICY, ...policy }).placed);
}

function moves({ recorded }: MasterBench) {
  return recorded.filter(({ code }) => code === "VM_MOVING").map(({ facts }) => facts);
}

describe("the rule `hosts`", () => {
  const vms = [{ vm: "a", at: 2 }];
  const only = (...hosts: number[]) => ({ rules: [{ vm: "a", hosts }] });

  it("decides a failover, and keeps the VM down if none of its hosts is left", () => {
    const { state, nowUs } = masterOf({ hosts: HOSTS, vms, policy: only(2, 3) });
    expect(planWithout(state, [2], nowUs).placed).toMatchObject([{ vm: "a", to: 3 }]);
    expect(planWithout(state, [2, 3], nowUs).left).toMatchObject([
      { vm: "a", reason: { code: "VM_NO_ROOM", message: mentioning("node 1", "`hosts`") } },
    ]);
  });

  it("refuses an operator's move", () => {
    const master = masterOf({ hosts: HOSTS, vms, policy: only(2, 3) });
    master.input({ kind: "move", vm: "a", to: 1 });
    master.advance([1, 2, 3], 3_000_000);
    expect(moves(master)).toEqual([]);
    expect(master.state.masterState?.refusals["a"]?.why).toEqual(mentioning("`hosts`", "node 3"));
  });

  it("holds in a drain, and shows that the VM cannot be relocated", () => {
    const master = masterOf({ hosts: HOSTS, vms, policy: { ...only(2), blocked: [2] } });
    expect(moves(master)).toEqual([]);
    expect(master.state.blocked["a"]?.message).toContain("`hosts`");
    expect(described(master).noOtherHost).toEqual([
      { vms: ["a"], why: mentioning("`hosts`"), lacksRoom: false },
    ]);
  });

  it("leads the first VM of an affinity group to a host on which the others may start later", () => {
    expect(placed([vmOf("b")], { ...only(3), together: [["a", "b"]] })).toEqual({ b: 3 });
  });

  it("chooses the host of a VM that is adopted", () => {
    const { state, nowUs } = masterOf({ hosts: HOSTS, vms: [], policy: only(3) });
    const hosts = [2, 3].map((node) => ({ node, memoryMib: 0, vcpus: 0 }));
    const arrival = { vm: "a", from: 1, memoryMib: 100, vcpus: 1, storages: [], hosts };
    expect(planArrival(state, arrival, nowUs).to).toBe(3);
  });
});

describe("soft rules", () => {
  const prefer = { rules: [{ vm: "a", prefer: [3, 2] }] };

  it("rank the preferred hosts in their order, however full they are", () => {
    expect(placed([vmOf("a"), vmOf("x", { at: 3, memoryMib: 900 })], prefer)).toEqual({ a: 3 });
    expect(placed([vmOf("a"), vmOf("x", { at: 3, memoryMib: 901 })], prefer)).toEqual({ a: 2 });
  });

  it("rank after the host that was asked for, and after health", () => {
    expect(placed([vmOf("a", { preferred: 1 })], prefer)).toEqual({ a: 1 });
    expect(placed([vmOf("a", { unwell: [3], avoid: [2] })], prefer)).toEqual({ a: 1 });
  });

  it("put anti-affinity before a preference, and that before affinity", () => {
    const vms = [vmOf("a"), vmOf("b", { at: 3 }), vmOf("c", { at: 1 })];
    expect(placed(vms, { ...prefer, softApart: [["a", "b"]], softTogether: [["a", "c"]] })).toEqual({ a: 2 });
    expect(placed(vms, { softTogether: [["a", "c"]] })).toEqual({ a: 1 });
  });

  it("keep no VM down where the search is too short to undo them", () => {
    const nodes = Array.from({ length: 20 }, (_, index) => ({
      node: index + 1,
      memoryMib: 1000,
      vcpus: 100,
    }));
    const first = vmOf("a", { prio: 2, memoryMib: 500 });
    const small = Array.from({ length: 10 }, (_, index) => vmOf(`m${index}`, { prio: 1, memoryMib: 1 }));
    const last = vmOf("z", { memoryMib: 600, only: [20] });
    expect(placed([first, ...small, last], { rules: [{ vm: "a", prefer: [20] }] }, nodes)).toMatchObject({
      z: 20,
    });
  });

  it("do not take the only room that another VM has in a drain", () => {
    const rules = [
      { vm: "a", prefer: [2] },
      { vm: "b", hosts: [1, 2] },
    ];
    const vms = ["a", "b"].map((vm) => ({ vm, at: 1, memoryMib: 600 }));
    const master = masterOf({ hosts: [2000, 1000, 2000], vms, policy: { rules, blocked: [1] } });
    expect(moves(master)).toMatchObject([
      { vm: "a", to: 3 },
      { vm: "b", to: 2 },
    ]);
  });
});
