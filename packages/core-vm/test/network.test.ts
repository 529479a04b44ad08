import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { planCutOff } from "../src/index.ts";
import { instance, type MasterBench, record, withRunningVm } from "./support/master-bench.ts";

/** Returns a cluster in which node 2 runs the VM and is cut off on its bridge, as are the hosts in `others`. */
function cutOff(others: number[], storageGone: string[] = []): MasterBench {
  const master = withRunningVm();
  const networkGone = ["vmbr0"];
  master.hosts.set(2, {
    copies: [instance({ cutOff: networkGone })],
    records: [record()],
    change: { networkGone, storageGone },
  });
  for (const node of others) master.hosts.set(node, { copies: [], records: [], change: { networkGone } });
  master.advance([1, 3, 2]);
  return master;
}

it("migrates a VM from a host that is cut off on its bridge to one that is not", () => {
  const master = cutOff([1]);
  expect(master.orderTo(3)).toMatchObject({ kind: "incoming", from: 2 });
  expect(master.recorded.find(({ code }) => code === "VM_MOVING")).toMatchObject({
    message: mentioning("vmbr0"),
    facts: { vm: "a", from: 2, to: 3 },
  });
});

it("forecasts where the VM would go, without changing the state", () => {
  const master = withRunningVm();
  const loss = { node: 2, device: "vmbr0", vms: ["a"] };
  const before = JSON.stringify(master.state);
  expect(planCutOff(master.state, loss, master.nowUs)).toMatchObject({ moved: [{ vm: "a" }], left: [] });
  expect(JSON.stringify(master.state)).toBe(before);
  const local = withRunningVm({ storage: "local" });
  expect(planCutOff(local.state, loss, local.nowUs)).toMatchObject({
    moved: [],
    left: [{ vm: "a", reason: { code: "VM_LOCAL_STORAGE" } }],
  });
});

it.each([
  ["has lost", "vmbr1", []],
  ["still has", "vmbr0", [{ vm: "a", to: 3 }]],
])("evaluates a host that %s the VM's network by its own bridge for it", (_name, gone, moved) => {
  const master = withRunningVm();
  master.hosts.set(1, { copies: [], records: [], change: { networkGone: ["vmbr0"] } });
  master.hosts.set(3, { copies: [], records: [], change: { networkGone: [gone] } });
  master.advance([1, 2, 3]);
  const loss = { node: 2, device: "vmbr0", vms: ["a"], cutOffAs: new Map([["a", { 3: ["vmbr1"] }]]) };
  expect(planCutOff(master.state, loss, master.nowUs).moved).toEqual(moved);
  expect(planCutOff(master.state, { ...loss, unnoticed: ["a"] }, master.nowUs)).toMatchObject({
    moved: [],
    left: [{ vm: "a" }],
  });
});

it("leaves the VM where it is if all hosts are cut off, or its disk has stalled too", () => {
  expect(cutOff([1, 3]).codes).not.toContain("VM_MOVING");
  expect(cutOff([], ["san"]).codes).not.toContain("VM_MOVING");
});
