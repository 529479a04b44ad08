import { describe, expect, it } from "vitest";
import { masterOf } from "./support/layouts.ts";
import { type MasterBench, record, withRunningVm } from "./support/master-bench.ts";

/** Returns a settled master, and the number of times that it has read a record since. */
function settledMaster(hosts: number, vmsPerHost: number) {
  const vms = Array.from({ length: hosts * vmsPerHost }, (_, index) => ({
    vm: `vm${index}`,
    at: 1 + (index % hosts),
    memoryMib: 1,
  }));
  const master = masterOf({ hosts: Array.from({ length: hosts }, () => 100_000), vms });
  const counter = { reads: 0 };
  for (const host of master.hosts.values()) {
    for (const each of host.records)
      Object.defineProperty(each, "wanted", {
        enumerable: true,
        get: () => ((counter.reads += 1), "running"),
      });
  }
  master.advance(master.members, 500_000);
  master.endsBatches = false;
  counter.reads = 0;
  master.effects = [];
  return { master, counter };
}

function stopOne(master: MasterBench, node: number): void {
  const host = master.hosts.get(node);
  if (host === undefined) throw new Error("no such host");
  host.records = [record({ vm: `vm${node - 1}`, wanted: "stopped", revision: 2 }), ...host.records.slice(1)];
  master.answer(node);
}

describe("the master", () => {
  it("reads no record and sends no body while nothing changes", () => {
    const { master, counter } = settledMaster(8, 10);
    master.advance(master.members, 3_000_000);
    expect([counter.reads, [...new Set(master.effects)]]).toEqual([0, ["statement-unchanged"]]);
  });

  it("acts on the changes of all hosts in one pass, whose cost grows with the VMs and not with the hosts", () => {
    const readsFor = (hosts: number, vmsPerHost: number) => {
      const { master, counter } = settledMaster(hosts, vmsPerHost);
      for (const node of master.members) stopOne(master, node);
      expect(master.effects).toEqual([]);
      master.nowUs = master.wakeAtUs;
      master.input({ kind: "tick" });
      const stops = [...master.assignments.values()].flatMap(({ orders }) =>
        orders.filter(({ kind }) => kind === "stop"),
      );
      expect(stops).toHaveLength(hosts);
      return counter.reads;
    };
    const few = readsFor(5, 20);
    expect(readsFor(20, 5) / few).toBeLessThan(1.2);
    expect(readsFor(10, 40) / few).toBeLessThan(4.5);
  });

  it("rebuilds its table a second after an exception, and keeps every VM where it is", () => {
    const master = withRunningVm();
    master.effects = [];
    master.input({ kind: "failed", input: { kind: "tick" } });
    master.advance([1, 2, 3], 900_000);
    expect([master.state.masterState, master.effects]).toEqual([null, []]);
    master.advance([1, 2, 3]);
    expect([master.state.masterState?.table["a"]?.state, master.runsAt()]).toEqual([
      { name: "placed", owner: 2 },
      [2],
    ]);
  });
});
