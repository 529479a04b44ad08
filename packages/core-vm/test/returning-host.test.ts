import { describe, expect, it } from "vitest";
import { afterCreation } from "../src/desired.ts";
import { instance, MasterBench, record } from "./support/master-bench.ts";

const TOO_LARGE = record({ memoryMib: 5000 });

/** A new master has found no host for the VM of node 2, which is cut off. */
function withOwnerlessVm(): MasterBench {
  const master = new MasterBench();
  master.fence(2);
  master.replica([{ node: 2, record: TOO_LARGE }]);
  master.advance([1, 3]);
  expect(master.state.masterState?.table["a"]?.state.owner).toBeNull();
  return master;
}

function orderAtReturn(master: MasterBench) {
  const paused = instance({ state: "paused", confirmed: false, wasOut: true });
  master.hosts.set(2, { copies: [paused], records: [TOO_LARGE], change: {} });
  master.advance([1, 2, 3]);
  return master.orderTo(2)?.kind;
}

describe("a host that returns with a VM which no other host has taken", () => {
  it("keeps its instance", () => {
    expect(orderAtReturn(withOwnerlessVm())).toBe("run");
  });

  it("loses it if the VM was forgotten meanwhile, because another VM may have its disks", () => {
    const master = withOwnerlessVm();
    const forgotten = { ...TOO_LARGE, wanted: "undefined" as const, revision: 2 };
    master.hosts.set(3, { copies: [], records: [forgotten], change: {} });
    master.advance([1, 3]);
    expect(orderAtReturn(master)).toBe("destroy");
  });
});

it("a replaced VM stays so when its successor is forgotten and its name is used again", () => {
  const creation = { by: null, settings: record({ vm: "b" }), node: 1 };
  const first = afterCreation(undefined, undefined, { ...creation, replaces: ["a"] });
  expect(afterCreation(undefined, first, { ...creation, replaces: [] }).replaces).toEqual(["a"]);
});
