/** What the queries about the master's VMs share. */
import type { VmId } from "@quorate/contracts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { indexOf } from "../cluster/vm-index.ts";
import { managedVms, newestRecord } from "./queries.ts";
import { entryNamed } from "./readiness.ts";
import { RelocatorContext, type RelocatorState, type VmEntry } from "./state.ts";

/** The VMs that a query is about. Undefined stands for all. */
export type VmSelection = ReadonlySet<VmId> | undefined;

/** Unlike `forecastContext`, this copies nothing, so the caller must only read. Null on a node that is not master. */
export function queryContext(state: RelocatorState, nowUs: number): RelocatorContext | null {
  const { masterState, quorumStatus, cluster, config } = state;
  if (masterState === null || quorumStatus === null) return null;
  return new RelocatorContext({ ...state, masterState, quorumStatus }, indexOf(cluster), config.nodes, nowUs);
}

/** Like `managedVms`, for a selection. */
export function managedAmong(
  context: RelocatorContext,
  vms: VmSelection,
): { entry: VmEntry; newest: StoredRecord }[] {
  if (vms === undefined) return managedVms(context);
  return [...vms].sort().flatMap((vm) => {
    const [entry, newest] = [entryNamed(context, vm), newestRecord(context, vm)];
    return entry === undefined || newest === null ? [] : { entry, newest };
  });
}

/** Returns the selected entries of an object whose keys are VM names. */
export function entriesAmong<Value>(all: Readonly<Record<VmId, Value>>, vms: VmSelection): [VmId, Value][] {
  if (vms === undefined) return Object.entries(all);
  // A VM may be called `constructor`.
  return [...vms].filter((vm) => Object.hasOwn(all, vm)).map((vm) => [vm, all[vm] as Value]);
}
