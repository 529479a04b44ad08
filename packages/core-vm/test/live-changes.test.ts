import { describe, expect, it } from "vitest";
import type { RunningVm } from "../src/index.ts";
import { HostBench, OURS, recordAt, running } from "./support/host-bench.ts";
import { record, withRunningVm, TOKEN_US } from "./support/master-bench.ts";

const FILE = "/var/lib/libvirt/snap/o.qcow2";
const SNAPSHOT: RunningVm = {
  vm: "a",
  seen: { definition: "a", started: "a" },
  next: { definition: "b", storage: "local", gated: false, storages: [FILE, "san"], snapshot: FILE },
  started: { definition: "b", gated: false },
};

describe("a VM that was changed while running", () => {
  it("gets a matching record, which is stored before it is reported", () => {
    const bench = running();
    bench.held.add("save-records");
    bench.input({ kind: "runs", running: SNAPSHOT });
    bench.run(100_000);
    expect(bench.reasons).toContain("VM_CHANGED");
    expect(bench.reports.at(-1)?.records[0]).toMatchObject({ storage: "shared", revision: 1 });
    bench.held.clear();
    bench.run(20_000);
    expect(bench.reports.at(-1)?.records).toMatchObject([
      { placement: OURS, revision: 2, definition: "b", storage: "local", snapshot: FILE, released: null },
    ]);
  });

  it.each([
    ["was redefined since the comparison", { seen: { definition: "x", started: "a" } }],
    [
      "was restarted with another definition since the comparison",
      { seen: { definition: "a", started: "x" } },
    ],
    ["is not the VM that was compared", { vm: "b" }],
  ])("keeps its record if it %s", (_what, change) => {
    const bench = running();
    bench.input({ kind: "runs", running: { ...SNAPSHOT, ...change } });
    bench.run(100_000);
    expect(bench.reports.at(-1)?.records[0]).toMatchObject({ revision: 1, definition: "a" });
  });

  it.each([
    [
      "keeps its snapshot file in the record after an order from a master that does not know of it",
      "a",
      FILE,
    ],
    ["loses the snapshot file from its record when the order has another definition", "b", undefined],
  ])("%s", (_what, definition, snapshot) => {
    const own = { ...recordAt(OURS), storage: "local" as const, definition: "a" };
    const bench = new HostBench([{ ...own, snapshot: FILE, released: { to: null } }], 2);
    bench.run(1_200_000);
    const placement = { term: 1, number: 11 };
    bench.assign([{ kind: "run", vm: "a", placement, record: { ...own, definition }, waitUs: 0 }]);
    bench.run(300_000);
    expect(bench.state.vms["a"]?.saved?.placement).toEqual(placement);
    expect(bench.state.vms["a"]?.saved?.snapshot).toBe(snapshot);
  });

  it("to write to a local snapshot file is started nowhere else, even if its host is confirmed off", () => {
    const master = withRunningVm({ ...SNAPSHOT.next });
    master.fence(2);
    master.advance([1, 3], 2 * TOKEN_US);
    master.input({ kind: "confirm-off", node: 2 });
    master.advance([1, 3], 2 * TOKEN_US);
    expect(master.codes).not.toContain("VM_PLACED");
    expect(master.blockedFor()).toBe("VM_LOCAL_STORAGE");
    expect(master.state.blocked["a"]?.message).toContain(FILE);
    master.back(2);
    master.term += 1;
    master.replica();
    master.hosts.set(2, {
      copies: [],
      records: [{ ...recordOnNode2(master), released: { to: null } }],
      change: {},
    });
    master.advance([1, 2, 3], 2 * TOKEN_US);
    expect(master.runsAt()).toEqual([2]);
  });
});

function recordOnNode2(master: ReturnType<typeof withRunningVm>) {
  const [record] = master.hosts.get(2)?.records ?? [];
  if (record === undefined) throw new Error("node 2 has no record");
  return record;
}

describe("memory that was added to a running VM", () => {
  const grown = (memoryMib: number) =>
    withRunningVm({
      memoryMib: 100,
      started: { definition: "a", gated: true, size: { memoryMib, vcpus: 1 } },
    });

  it.each([
    [100, 2],
    [900, null],
  ])("is counted on its host: with %d MiB, a new VM goes to node %s", (memoryMib, owner) => {
    const master = grown(memoryMib);
    const other = record({ vm: "b", memoryMib: 500, released: { to: null } });
    master.hosts.set(1, { copies: [], records: [other], change: { memoryMib: 100 } });
    master.hosts.set(3, { copies: [], records: [], change: { memoryMib: 100 } });
    master.advance([3, 1, 2]);
    expect(master.state.masterState?.table["b"]?.state.owner).toBe(owner);
  });

  it("must fit on the target of a live migration, but not after a failover", () => {
    const master = grown(900);
    for (const node of [1, 3])
      master.hosts.set(node, { copies: [], records: [], change: { memoryMib: 500 } });
    master.advance([1, 2, 3]);
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance([1, 2, 3], 3 * TOKEN_US);
    expect(master.codes).not.toContain("VM_MOVING");
    master.fence(2);
    master.advance([1, 3]);
    expect([1, 3]).toContain(master.state.masterState?.table["a"]?.state.owner);
  });
});
