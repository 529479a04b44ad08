/** Builds the entries of the cluster's records, and gives them to a master. */
import { type DesiredVm, type VmRecord } from "@quorate/contracts";
import { afterCommand, afterCreation } from "../../src/index.ts";
import { MasterBench, record } from "./master-bench.ts";

export const at = (node: number, change: Partial<VmRecord> = {}) => ({ node, record: record(change) });
export const command = (settings: Partial<VmRecord>, stored = at(2), before?: DesiredVm) =>
  afterCommand(stored, before, { by: null, settings });
export const writer = (node: number) => ({ node, nodes: [1, 2, 3], isMaster: node === 1 });

export function created(
  change: Partial<VmRecord>,
  replaces: string[],
  stored?: ReturnType<typeof at>,
  before?: DesiredVm,
) {
  const { placement: _p, revision: _r, released: _e, ...settings } = record(change);
  return afterCreation(stored, before, { by: null, settings, node: 1, replaces });
}

export function give(master: MasterBench, ...changed: DesiredVm[]): void {
  master.input({ kind: "desired", changed, isComplete: false, term: master.term });
}

/** Returns the record of the host that starts the VM after its record holder, node 2, has died. */
export function placedAfterFailover(stored: ReturnType<typeof at>, entry: DesiredVm | undefined) {
  const master = new MasterBench();
  master.fence(2);
  master.replica([stored]);
  give(master, ...(entry === undefined ? [] : [entry]));
  master.advance([1, 3], 2_000_000);
  const [node = 0] = master.runsAt();
  const order = master.orderTo(node);
  if (order?.kind !== "run") throw new Error("the VM was not started");
  return { node, record: { ...order.record, placement: order.placement } };
}
