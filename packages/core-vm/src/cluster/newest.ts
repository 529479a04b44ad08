/** What the index and the inventory share to find a VM's current record. */
import type { VmId } from "@quorate/contracts";
import { desiredOf, withDesired } from "../desired.ts";
import type { ClusterVms, StoredRecord } from "./cluster-vms.ts";

/** Applies the commands in the cluster's records to the hosts' newest record. */
export function withCommands(
  { desired }: ClusterVms,
  vm: VmId,
  stored: StoredRecord | undefined,
): StoredRecord | undefined {
  const entry = desired === undefined ? undefined : desiredOf(desired.vms, vm);
  return entry === undefined ? stored : withDesired(stored, entry);
}

export type RecordsByVm = ReadonlyMap<VmId, readonly StoredRecord[]>;

const GROUPED = new WeakMap<readonly StoredRecord[], RecordsByVm>();

/** Groups a list that is never modified, once. */
export function recordsByVm(records: readonly StoredRecord[]): RecordsByVm {
  let grouped = GROUPED.get(records);
  if (grouped === undefined) {
    grouped = Map.groupBy(records, ({ record }) => record.vm);
    GROUPED.set(records, grouped);
  }
  return grouped;
}
