import type { NodeId } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { planWithout, migrationOf } from "../src/index.ts";
import { instance, MasterBench, record, withRunningVm } from "./support/master-bench.ts";

const ALL = [1, 2, 3];
const BRIDGE = "the bridge br20";

/** Node 2 runs the VM. Node 1 would be the first choice. */
function lacking(nodes: NodeId[], only: { only?: "start" | "live" } = {}): MasterBench {
  const master = withRunningVm();
  master.input({ kind: "lacks", lacks: { a: [{ what: BRIDGE, nodes, ...only }] } });
  return master;
}

function failOn(master: MasterBench, node: NodeId): void {
  const order = master.orderTo(node);
  if (order?.kind !== "run") throw new Error(`node ${node} was not told to start it`);
  const { placement } = order;
  const failures = [{ vm: "a", placement, code: "TOOL_FAILED" as const, message: "It failed." }];
  master.hosts.set(node, {
    copies: [],
    records: [record({ placement, released: { to: null } })],
    change: { failures },
  });
  master.advance([1, 3], 5_000_000);
}

describe("a dead host's VM", () => {
  it("goes to the host that lacks nothing, as forecast", () => {
    const master = lacking([1]);
    expect(planWithout(master.state, [2], master.nowUs).placed).toMatchObject([{ vm: "a", to: 3 }]);
    master.fence(2);
    master.advance([1, 3]);
    expect(master.state.masterState?.table["a"]?.state.owner).toBe(3);
  });

  it("is tried although all hosts lack something, which the forecast does not count on", () => {
    const master = lacking([1, 3]);
    const { placed, left } = planWithout(master.state, [2], master.nowUs);
    expect(placed).toEqual([]);
    expect(left[0]?.reason.message).toContain(`node 3: lacks ${BRIDGE}`);
    master.fence(2);
    master.advance([1, 3]);
    expect(master.orderTo(1)).toMatchObject({ kind: "run" });
  });

  it("is tried on a host that lacks something when the other has failed", () => {
    const master = lacking([1]);
    master.fence(2);
    master.advance([1, 3]);
    failOn(master, 3);
    expect(master.orderTo(1)).toMatchObject({ kind: "run" });
  });

  it("is tried on a host that lacks something when the other is full", () => {
    const master = lacking([1]);
    master.hosts.set(3, { copies: [], records: [], change: { memoryMib: 1 } });
    master.advance(ALL);
    master.fence(2);
    master.advance([1, 3]);
    expect(master.orderTo(1)).toMatchObject({ kind: "run" });
  });
});

describe("two VMs with hugepages, each of which fits alone", () => {
  function withFree(free: Record<NodeId, number>): MasterBench {
    const master = new MasterBench();
    const vms = ["a", "b"];
    master.hosts.set(2, {
      copies: vms.map((vm) => instance({ vm })),
      records: vms.map((vm) => record({ vm })),
      change: {},
    });
    master.replica();
    master.advance(ALL);
    const hugepages = {
      free: Object.fromEntries(Object.entries(free).map(([node, pages]) => [node, { pages }])),
      needs: Object.fromEntries(vms.map((vm) => [vm, { kib: { pages: 12 }, heldOn: 2 }])),
    };
    master.input({ kind: "lacks", lacks: {}, hugepages });
    return master;
  }

  it("are both promised a host only if it has enough for both", () => {
    const planned = (free: number) => {
      const master = withFree({ 1: free, 3: 0 });
      return planWithout(master.state, [2], master.nowUs);
    };
    expect(planned(24)).toMatchObject({ placed: [{ to: 1 }, { to: 1 }], left: [] });
    const { placed, left } = planned(23);
    expect(placed).toMatchObject([{ vm: "a", to: 1 }]);
    expect(left[0]?.reason.message).toContain("node 1: not enough pages");
  });

  it("are both tried after a failure, because the figures may be wrong", () => {
    const master = withFree({ 1: 23, 3: 0 });
    master.fence(2);
    master.advance([1, 3]);
    const owners = ["a", "b"].map((vm) => master.state.masterState?.table[vm]?.state.owner);
    expect(owners).toEqual([1, 3]);
  });
});

describe("a running VM", () => {
  const moved = (master: MasterBench, to: NodeId) => {
    master.input({ kind: "move", vm: "a", to });
    master.advance(ALL, 3_000_000);
    return master.codes.includes("VM_MOVING");
  };

  it("is left alone when its own host lacks something", () => {
    const master = lacking([2]);
    master.advance(ALL, 30_000_000);
    expect(master.runsAt()).toEqual([2]);
  });

  it("is not migrated to a host that lacks something, and the refusal names it", () => {
    const master = lacking([1]);
    expect(moved(master, 1)).toBe(false);
    expect(master.state.masterState?.refusals["a"]?.why).toContain(BRIDGE);
    expect(moved(master, 3)).toBe(true);
  });

  it("is migrated to a host that lacks only what its next start needs", () => {
    expect(moved(lacking([1], { only: "start" }), 1)).toBe(true);
    expect(moved(lacking([1], { only: "live" }), 1)).toBe(false);
  });

  it.each([
    [[1], 3],
    [[1, 3], 1],
  ])("migrates live off a stopping host when the nodes %j lack something", (nodes, to) => {
    const master = lacking(nodes);
    master.hosts.set(2, { copies: [instance()], records: [record()], change: { leaving: true } });
    master.advance(ALL);
    expect(migrationOf(master.state.masterState?.table["a"]?.state)?.to).toBe(to);
  });
});
