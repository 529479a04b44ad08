/** The rules for marks and sole hosts whose violation needs more coincidences than a seed draws. The mutations run them too. */
import type { NodeId, VmRecord } from "@quorate/contracts";
import { afterCommand, afterCreation, withDesired } from "../../src/desired.ts";
import { possibleHolders } from "../../src/master/queries.ts";
import { queryContext } from "../../src/master/query-context.ts";
import type { HostBench } from "./host-bench.ts";
import { asking, commit, confirm, entryOf, LOCAL, marked, savedOn, THIS_RELEASE } from "./marked.ts";
import { instance, MasterBench, OLD, record, withRunningVm } from "./master-bench.ts";

const ALL = [1, 2, 3];
const OPEN = { revision: 2, unprotected: { revision: 2, stage: "open" } } as const;
const ENDED = { ...LOCAL, released: { to: null }, soleHost: 2, applied: 1 } as const;

/** A new master that has never heard from node 3. The record is on node 2. */
function besideSilentHost(own: VmRecord, answering: NodeId[] = [1, 2]): MasterBench {
  const master = new MasterBench();
  master.hosts.set(2, { copies: [], records: [own], change: {} });
  for (const node of ALL.filter((each) => !answering.includes(each))) master.fence(node);
  master.replica([{ node: 2, record: own }]);
  master.advance(answering, 3_000_000);
  return master;
}

function waitsForNode3({ state, nowUs }: MasterBench, own: VmRecord): boolean {
  const context = queryContext(state, nowUs);
  return context !== null && possibleHolders(context, "a", own).includes(3);
}

function isConfirmedTo2(committed: Partial<VmRecord>): boolean {
  const master = withRunningVm({ revision: 4, unprotected: { revision: 4, stage: "asked" } });
  commit(master, entryOf(record(committed)));
  master.advance(ALL);
  const order = master.orderTo(2);
  return order?.kind === "run" && order.marked === true;
}

function mayMarkWith(third: object): string | undefined {
  const master = withRunningVm(LOCAL);
  for (const [node, host] of master.hosts) host.change = node === 3 ? third : THIS_RELEASE;
  master.advance(ALL);
  return master.assignments.get(2)?.mayMark;
}

function setStorage(bench: HostBench, storage: VmRecord["storage"]): void {
  const { soleHost: _sole, unprotected: _mark, ...settings } = savedOn(bench);
  bench.input({ kind: "define", record: { ...settings, storage } });
}

function soleHostOfNew(forgotten: VmRecord | undefined): NodeId | undefined {
  const stored = forgotten && { node: 3, record: forgotten };
  const creation = { by: null, settings: record(LOCAL), node: 2, replaces: [] };
  return afterCreation(stored, undefined, creation).record.soleHost;
}

export const CASES: Record<string, () => boolean> = {
  "a mark is confirmed once it is committed": () =>
    isConfirmedTo2({ revision: 4, unprotected: { revision: 4, stage: "asked" } }),
  "an earlier mark does not confirm a later one": () => !isConfirmedTo2(OPEN),
  "a master that knows of a mark only from the cluster's records waits for its host": () => {
    const master = new MasterBench();
    master.fence(2);
    commit(master, entryOf(record(OPEN)));
    master.replica([{ node: 2, record: record() }]);
    master.advance([1, 3], 5_000_000);
    return master.blockedFor() === "VM_NEEDS_HUMAN" && master.runsAt().length === 0;
  },
  "a new VM waits for the silent host of a marked one that had its name": () => {
    const master = new MasterBench();
    master.fence(2);
    const change = { node: 3, serial: 2, createdBy: 2, isConfirmed: false };
    commit(master, entryOf(record({ ...OPEN, applied: 2 }), change));
    master.replica([]);
    master.advance([1, 3], 5_000_000);
    return master.blockedFor() === "VM_NEEDS_HUMAN" && master.runsAt().length === 0;
  },
  "hosts mark their bound VMs once all have this release": () => mayMarkWith(THIS_RELEASE) === "bound",
  "no host marks a VM beside one with the previous release": () => mayMarkWith({}) === undefined,
  "no host marks a VM while one prepares for the previous release": () =>
    mayMarkWith({ ...THIS_RELEASE, goesBack: true }) === undefined,
  "a VM starts on its sole host while another is silent": () =>
    besideSilentHost(record(ENDED)).runsAt().join() === "2",
  "a VM with a local disk that another host may have been given waits for that one": () =>
    besideSilentHost(record({ ...ENDED, soleHost: undefined })).blockedFor() === "VM_NEEDS_HUMAN",
  "a record that its host has not confirmed rules no other host out": () =>
    waitsForNode3(besideSilentHost(record(ENDED), [1]), record(ENDED)),
  "the record of a migration's source rules no other host out": () => {
    const moved = record({ ...ENDED, released: { to: { ...OLD, number: 9 } } });
    return waitsForNode3(besideSilentHost(moved), moved);
  },
  "a host is the sole one from the commit until the disk is no longer local": () => {
    const bench = marked(LOCAL, "bound");
    const before = savedOn(bench).soleHost;
    setStorage(bench, "shared");
    bench.answerAll();
    return before === 1 && savedOn(bench).soleHost === undefined;
  },
  "a commit does not make a host the sole one if the disk has been shared since": () => {
    const bench = asking(LOCAL, "bound");
    bench.held.add("save-records");
    setStorage(bench, "shared");
    setStorage(bench, "local");
    confirm(bench, "bound", true);
    return bench.state.vms["a"]?.record?.soleHost === undefined;
  },
  "a host that has missed a definition without a local disk is no longer the sole one": () => {
    const stored = { node: 2, record: record(ENDED) };
    const before = entryOf(stored.record, { serial: 1 });
    const shared = afterCommand(stored, before, { by: null, settings: { storage: "shared" } });
    const local = afterCommand(stored, shared, { by: null, settings: { storage: "local" } });
    return withDesired(stored, local).record.soleHost === undefined;
  },
  "a host on which a stop has left a VM running is not switched off": () => {
    const bench = marked(LOCAL, "bound");
    bench.input({ kind: "leave", leftUs: 600_000_000, hostStaysUp: true });
    bench.answerAll();
    const master = new MasterBench({ devices: [2] });
    master.fence(2);
    master.replica(
      [savedOn(bench), record({ vm: "b", gated: false })].map((each) => ({ node: 2, record: each })),
    );
    master.advance([1, 3], 5_000_000);
    return master.asked.length === 0 && master.state.blocked["b"]?.code === "VM_NEEDS_HUMAN";
  },
  "a master that reads a mark late leaves the VM to its returning host": () => {
    const master = new MasterBench();
    master.input({ kind: "desired", changed: [], isComplete: true, term: 0 });
    master.fence(2);
    master.replica([{ node: 2, record: record() }]);
    master.advance([1, 3], 5_000_000);
    commit(master, entryOf(record(OPEN)));
    master.hosts.set(2, { copies: [instance({ wasOut: true })], records: [record(OPEN)], change: {} });
    master.advance(ALL);
    return master.orderTo(2)?.kind === "run";
  },
  "a new VM with a local disk has a sole host": () => soleHostOfNew(undefined) === 2,
  "a new VM with a forgotten one's name has no sole host": () =>
    soleHostOfNew(record({ wanted: "undefined", released: { to: null } })) === undefined,
};
