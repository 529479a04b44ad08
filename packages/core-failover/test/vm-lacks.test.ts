import type { NodeId } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { planWithout } from "../src/index.ts";
import { copy, type Desk, record, standing } from "./vm-desk.ts";

const ALL = [1, 2, 3];
const BRIDGE = "the bridge br20";

/** Node 2 runs the VM. Node 1 would be the first choice. */
function lacking(nodes: NodeId[], only: { only?: "start" | "live" } = {}): Desk {
  const desk = standing();
  desk.input({ kind: "lacks", lacks: { a: [{ what: BRIDGE, nodes, ...only }] } });
  return desk;
}

function failOn(desk: Desk, node: NodeId): void {
  const order = desk.orderTo(node);
  if (order?.kind !== "run") throw new Error(`node ${node} was not told to start it`);
  const { placement } = order;
  const failures = [{ vm: "a", placement, code: "TOOL_FAILED", message: "It failed." }];
  desk.hosts.set(node, {
    copies: [],
    records: [record({ placement, released: { to: null } })],
    change: { failures },
  });
  desk.go([1, 3], 5_000_000);
}

describe("a dead host's VM", () => {
  it("goes to the host that lacks nothing, as forecast", () => {
    const desk = lacking([1]);
    expect(planWithout(desk.state, [2], desk.nowUs).placed).toMatchObject([{ vm: "a", to: 3 }]);
    desk.fence(2);
    desk.go([1, 3]);
    expect(desk.state.masterState?.table["a"]?.owner).toBe(3);
  });

  it("is tried although all hosts lack something, which the forecast does not count on", () => {
    const desk = lacking([1, 3]);
    const { placed, left } = planWithout(desk.state, [2], desk.nowUs);
    expect(placed).toEqual([]);
    expect(left[0]?.reason.message).toContain(`node 3: lacks ${BRIDGE}`);
    desk.fence(2);
    desk.go([1, 3]);
    expect(desk.orderTo(1)).toMatchObject({ kind: "run" });
  });

  it("is tried on a host that lacks something when the other has failed", () => {
    const desk = lacking([1]);
    desk.fence(2);
    desk.go([1, 3]);
    failOn(desk, 3);
    expect(desk.orderTo(1)).toMatchObject({ kind: "run" });
  });

  it("is tried on a host that lacks something when the other is full", () => {
    const desk = lacking([1]);
    desk.hosts.set(3, { copies: [], records: [], change: { memoryMib: 1 } });
    desk.go(ALL);
    desk.fence(2);
    desk.go([1, 3]);
    expect(desk.orderTo(1)).toMatchObject({ kind: "run" });
  });
});

describe("a running VM", () => {
  const moved = (desk: Desk, to: NodeId) => {
    desk.input({ kind: "move", vm: "a", to });
    desk.go(ALL, 3_000_000);
    return desk.codes.includes("VM_MOVING");
  };

  it("is left alone when its own host lacks something", () => {
    const desk = lacking([2]);
    desk.go(ALL, 30_000_000);
    expect(desk.runsAt()).toEqual([2]);
  });

  it("is not migrated to a host that lacks something, and the refusal names it", () => {
    const desk = lacking([1]);
    expect(moved(desk, 1)).toBe(false);
    expect(desk.state.masterState?.refusals["a"]?.why).toContain(BRIDGE);
    expect(moved(desk, 3)).toBe(true);
  });

  it("is migrated to a host that lacks only what its next start needs", () => {
    expect(moved(lacking([1], { only: "start" }), 1)).toBe(true);
    expect(moved(lacking([1], { only: "live" }), 1)).toBe(false);
  });

  it.each([
    [[1], 3],
    [[1, 3], 1],
  ])("migrates live off a stopping host when the nodes %j lack something", (nodes, to) => {
    const desk = lacking(nodes);
    desk.hosts.set(2, { copies: [copy()], records: [record()], change: { leaving: true } });
    desk.go(ALL);
    expect(desk.state.masterState?.table["a"]?.moving?.to).toBe(to);
  });
});
