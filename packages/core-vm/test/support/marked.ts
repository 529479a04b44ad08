/** Hosts and masters with VMs that have a mark of Quorate's own. */
import { type DesiredVm, VM_FEATURES, type VmAssignment, type VmRecord } from "@quorate/contracts";
import { HostBench, OURS, recordAt } from "./host-bench.ts";
import type { MasterBench } from "./master-bench.ts";

export const LOCAL = { storage: "local", gated: false } as const;
export const THIS_RELEASE = { features: [...VM_FEATURES] };

export function savedOn(bench: HostBench): VmRecord {
  const record = bench.state.vms["a"]?.saved;
  if (record == null) throw new Error("the host has stored no record");
  return record;
}

/** Orders the VM to run, as a master does that has the host's record. With `marked`, it has committed that too. */
export function confirm(bench: HostBench, mayMark: VmAssignment["mayMark"], marked = false): void {
  bench.assign([{ kind: "run", vm: "a", placement: OURS, record: savedOn(bench), waitUs: 0, marked }], {
    mayMark,
  });
}

/** Returns a host that runs the VM, and has asked for a mark if `mayMark` lets it. */
export function asking(change: Partial<VmRecord>, mayMark: VmAssignment["mayMark"]): HostBench {
  const bench = new HostBench();
  bench.run(1_200_000);
  const record = { ...recordAt(OURS), ...change };
  bench.assign([{ kind: "run", vm: "a", placement: OURS, record, waitUs: 0 }], { mayMark });
  bench.run(300_000);
  return bench;
}

/** Like `asking`, after the commit. */
export function marked(change: Partial<VmRecord>, mayMark: VmAssignment["mayMark"]): HostBench {
  const bench = asking(change, mayMark);
  confirm(bench, mayMark, true);
  bench.run(300_000);
  bench.done = [];
  return bench;
}

export function entryOf(record: VmRecord, change: Partial<DesiredVm> = {}): DesiredVm {
  return { record, node: 2, serial: 0, setBy: {}, createdBy: 0, isConfirmed: true, ...change };
}

export function commit(master: MasterBench, entry: DesiredVm): void {
  master.input({ kind: "desired", changed: [entry], isComplete: true, term: master.term });
}
