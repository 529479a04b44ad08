import { expect, it } from "vitest";
import { planCutOff } from "../src/index.ts";
import { copy, type Desk, record, standing } from "./vm-desk.ts";

/** Returns a cluster in which node 2 runs the VM and is cut off on its bridge, as are the hosts in `others`. */
function cutOff(others: number[], storageGone: string[] = []): Desk {
  const desk = standing();
  const networkGone = ["vmbr0"];
  desk.hosts.set(2, {
    copies: [copy({ cutOff: networkGone })],
    records: [record()],
    change: { networkGone, storageGone },
  });
  for (const node of others) desk.hosts.set(node, { copies: [], records: [], change: { networkGone } });
  desk.go([1, 3, 2]);
  return desk;
}

it("migrates a VM from a host that is cut off on its bridge to one that is not", () => {
  const desk = cutOff([1]);
  expect(desk.orderTo(3)).toMatchObject({ kind: "incoming", from: 2 });
  expect(desk.messages.join()).toContain(
    "from node 2 to node 3, because it cannot be reached there on vmbr0",
  );
});

it("forecasts where the VM would go, without changing the state", () => {
  const desk = standing();
  const loss = { node: 2, device: "vmbr0", vms: ["a"] };
  const before = JSON.stringify(desk.state);
  expect(planCutOff(desk.state, loss, desk.nowUs)).toMatchObject({ moved: [{ vm: "a" }], left: [] });
  expect(JSON.stringify(desk.state)).toBe(before);
  const local = standing({ storage: "local" });
  expect(planCutOff(local.state, loss, local.nowUs)).toMatchObject({
    moved: [],
    left: [{ vm: "a", reason: { code: "VM_LOCAL_STORAGE" } }],
  });
});

it.each([
  ["has lost", "vmbr1", []],
  ["still has", "vmbr0", [{ vm: "a", to: 3 }]],
])("evaluates a host that %s the VM's network by its own bridge for it", (_name, gone, moved) => {
  const desk = standing();
  desk.hosts.set(1, { copies: [], records: [], change: { networkGone: ["vmbr0"] } });
  desk.hosts.set(3, { copies: [], records: [], change: { networkGone: [gone] } });
  desk.go([1, 2, 3]);
  const loss = { node: 2, device: "vmbr0", vms: ["a"], cutOffAs: new Map([["a", { 3: ["vmbr1"] }]]) };
  expect(planCutOff(desk.state, loss, desk.nowUs).moved).toEqual(moved);
  expect(planCutOff(desk.state, { ...loss, unnoticed: ["a"] }, desk.nowUs)).toMatchObject({
    moved: [],
    left: [{ vm: "a" }],
  });
});

it("leaves the VM where it is if all hosts are cut off, or its disk has stalled too", () => {
  expect(cutOff([1, 3]).codes).not.toContain("VM_MOVING");
  expect(cutOff([], ["san"]).codes).not.toContain("VM_MOVING");
});
