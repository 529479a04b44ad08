/** What a host finds when it returns to a new master. The mutations run these cases too. */
import { isSameJson } from "@quorate/contracts";
import { afterCreation } from "../../src/desired.ts";
import { instance, MasterBench, record, withRunningVm } from "./master-bench.ts";

const TOO_LARGE = record({ memoryMib: 5000 });

/** The master has found no host for the VM of node 2, which is cut off. */
function withOwnerlessVm(): MasterBench {
  const master = new MasterBench();
  master.fence(2);
  master.replica([{ node: 2, record: TOO_LARGE }]);
  master.advance([1, 3]);
  if (master.state.masterState?.table["a"]?.state.owner !== null) throw new Error("the VM has an owner");
  return master;
}

function orderAtReturn(master: MasterBench) {
  const paused = instance({ state: "paused", confirmed: false, wasOut: true });
  master.hosts.set(2, { copies: [paused], records: [TOO_LARGE], change: {} });
  master.advance([1, 2, 3]);
  return master.orderTo(2)?.kind;
}

export const CASES: Record<string, () => boolean> = {
  "a host keeps the instance of a VM that no other has taken": () =>
    orderAtReturn(withOwnerlessVm()) === "run",
  "it loses it if the VM was placed meanwhile, even if no host has stored that yet": () => {
    const master = withOwnerlessVm();
    master.hosts.set(3, { copies: [], records: [], change: { memoryMib: 10_000 } });
    master.advance([1, 3]);
    const given = master.orderTo(3);
    const isDestroyed = orderAtReturn(master) === "destroy";
    return given?.kind === "run" && isDestroyed && isSameJson(master.orderTo(3), given);
  },
  "it loses it if the VM was forgotten meanwhile": () => {
    const master = withOwnerlessVm();
    const forgotten = { ...TOO_LARGE, wanted: "undefined" as const, revision: 2 };
    master.hosts.set(3, { copies: [], records: [forgotten], change: {} });
    master.advance([1, 3]);
    return orderAtReturn(master) === "destroy";
  },
  "a replaced VM stays so when its successor is forgotten and that name is used again": () => {
    const creation = { by: null, settings: record({ vm: "b" }), node: 1 };
    const first = afterCreation(undefined, undefined, { ...creation, replaces: ["a"] });
    return afterCreation(undefined, first, { ...creation, replaces: [] }).replaces?.join() === "a";
  },
  "a migration's target that is out of the view stops expecting the VM, even if it is not fenced": () => {
    const master = withRunningVm();
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance([1, 2, 3]);
    const wasExpected = master.orderTo(3)?.kind === "incoming";
    master.fence(3, "pending");
    master.advance([1, 2, 3]);
    return wasExpected && master.orderTo(3) === undefined;
  },
};
