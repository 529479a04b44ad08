import type { Inventory } from "@quorate/core-vm";
import { describe, expect, it } from "vitest";
import { idleLoop, recordOf, reportOf } from "./support/idle-loop.ts";

const recordHolders = (inventory: Inventory, replica: Parameters<Inventory["all"]>[0] = []) =>
  Object.fromEntries(
    inventory.all(replica).map(({ node, record }) => [record.vm, `${node}: ${record.revision}`]),
  );

describe("the inventory of all VMs", () => {
  it("has the newest record of each, by placement and then by revision", () => {
    const vmLoop = idleLoop([recordOf("vm1", { revision: 3 }), recordOf("vm2", { revision: 9 })]);
    const inventory = vmLoop.inventory;
    const moved = recordOf("vm2", { placement: { term: 2, number: 1 } });
    vmLoop.toMaster({ kind: "report", report: reportOf(4, [recordOf("vm1", { revision: 2 }), moved]) });
    expect(recordHolders(inventory)).toEqual({ vm1: "2: 3", vm2: "4: 1" });
  });

  it("uses the replica for silent hosts, but never for this host", () => {
    const inventory = idleLoop([recordOf("vm1")]).inventory;
    const replica = [
      { node: 2, record: recordOf("vm1", { revision: 7 }) },
      { node: 2, record: recordOf("forgotten") },
      { node: 8, record: recordOf("vm3") },
    ];
    expect(recordHolders(inventory, replica)).toEqual({ vm1: "2: 1", vm3: "8: 1" });
  });
});
