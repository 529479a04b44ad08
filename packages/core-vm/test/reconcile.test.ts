import { type DesiredVm, type RecordsDelta, VM_FEATURES, type VmRecord } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { Inventory } from "../src/cluster/inventory.ts";
import { afterCommand, CommandApplier, RecordsCache, Upkeep } from "../src/index.ts";
import { ClusterReader } from "../src/readers/cluster-reader.ts";
import { running } from "./support/host-bench.ts";
import { MasterBench, record } from "./support/master-bench.ts";

const stopped = (vm: string) =>
  record({ vm, wanted: "stopped", released: { to: null }, definition: "d".repeat(64) });

/** Returns the master's loop. Node 2 has `count` VMs, and `looked` collects the VMs whose records are looked up. */
function masterWith(count: number) {
  const master = new MasterBench();
  const host = { ...running().state, vms: {} };
  host.config = { ...host.config, node: 1 };
  const states = { host: () => host, relocator: () => master.state, nowUs: () => master.nowUs };
  const looked = new Set<string>();
  class WatchedInventory extends Inventory {
    override ofVm(...query: Parameters<Inventory["ofVm"]>) {
      looked.add(query[0]);
      return super.ofVm(...query);
    }
  }
  const loop = {
    host,
    cluster: new ClusterReader(states),
    inventory: new WatchedInventory(states.host, () => master.state.cluster),
    toHost: () => {},
    toMaster: master.input.bind(master),
  };
  const report = (node: number, records: VmRecord[]) => {
    master.hosts.set(node, { copies: [], records, change: { features: [...VM_FEATURES] } });
    master.answer(node);
  };
  const records = Array.from({ length: count }, (_, index) => stopped(`vm${index}`));
  for (const node of [1, 2, 3]) report(node, node === 2 ? records : []);
  master.advance([1, 2, 3]);
  const cache = new RecordsCache(loop);
  const commit = (entries: readonly DesiredVm[], term = master.term) =>
    cache.take({ delta: deltaOf(cache, entries), term });
  commit([]);
  return { master, loop, cache, looked, records, report, commit };
}

function deltaOf({ ref: since }: RecordsCache, entries: readonly DesiredVm[]): RecordsDelta {
  const version = (since?.version ?? 0) + 1;
  return {
    ref: { term: 1, version, writer: "w" },
    origin: null,
    since,
    entries: entries.map((each) => ({
      key: `vm/${each.record.vm}`,
      version,
      value: JSON.stringify(each),
      documents: [],
    })),
  };
}

describe("reconciling", () => {
  it("looks only at the VM whose record or entry has changed", () => {
    const { loop, cache, looked, records, report, commit } = masterWith(50);
    const [upkeep, applier] = [new Upkeep(loop, cache), new CommandApplier(loop)];
    const pass = () => {
      looked.clear();
      applier.pending();
      return upkeep.begin()?.entries ?? [];
    };
    commit(pass());
    expect([pass(), looked.size, pass(), looked.size]).toEqual([[], 50, [], 0]);
    report(2, [{ ...stopped("vm0"), prio: 9, revision: 2 }, ...records.slice(1)]);
    expect([pass().map((each) => each.record.prio), [...looked]]).toEqual([[9], ["vm0"]]);
    // The entry stays due until it is committed.
    expect(pass()).toHaveLength(1);
    commit([
      afterCommand(loop.inventory.ofVm("vm7", "saved"), cache.desired["vm7"], { by: null, settings: {} }),
    ]);
    pass();
    expect([...looked].sort()).toEqual(["vm0", "vm7"]);
  });

  it("does not overwrite an entry that this version cannot read", () => {
    const { loop, cache, commit } = masterWith(2);
    const upkeep = new Upkeep(loop, cache);
    const due = () => upkeep.begin()?.entries ?? [];
    commit(due().flatMap((entry) => (entry.record.vm === "vm0" ? { ...entry, serial: -1 } : [])));
    expect(due().map(({ record }) => record.vm)).toEqual(["vm1"]);
  });

  it("limits a commit by its size, and leaves out a new entry whose text is missing", () => {
    const { loop, cache } = masterWith(100);
    const filled = (xml: string | null | undefined) => {
      const commit = new Upkeep(loop, cache).begin();
      for (const entry of commit?.entries ?? []) if (commit?.isFull === false) commit.add(entry, xml);
      return [commit?.changes.length, commit?.lacksText];
    };
    expect([filled(null), filled("x".repeat(100_000)), filled(undefined)]).toEqual([
      [100, false],
      [3, false],
      [0, true],
    ]);
  });
});

describe("the cache of the cluster's records", () => {
  it("ignores a replaced master, and reads again until the answer is from the present term", () => {
    const { master, cache, commit } = masterWith(0);
    const { ref } = cache;
    expect([commit([], master.term - 1), cache.ref]).toEqual([null, ref]);
    const retryIn = (term: number) => cache.afterRead({ leader: 1, term }, false);
    expect([retryIn(master.term), retryIn(master.term + 1)]).toEqual([null, 100]);
  });

  it("reads again after a failure, and soonest on the master", () => {
    const { master, cache } = masterWith(0);
    expect([1, 2].map((leader) => cache.afterRead({ leader, term: master.term }, true))).toEqual([100, 2000]);
  });

  it("does not believe that there are no records while members are silent", () => {
    const { master, cache } = masterWith(0);
    expect(cache.take({ term: master.term + 1, delta: null, isUnsure: true })).toBeNull();
    expect(cache.exist).toBe(true);
  });
});
