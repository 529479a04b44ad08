/** Finds the VM to which a replication belongs. */
import { replicationOfStorage, type VmId, type VmRecord } from "@quorate/contracts";
import type { DesiredVms } from "../cluster/cluster-vms.ts";
import { isGivenUp } from "../placement.ts";

const INDEXES = new WeakMap<DesiredVms, ReadonlyMap<string, readonly VmRecord[]>>();

/** The records that name the replication. They are indexed once for each version of `desired`. */
function usersOf(desired: DesiredVms, replication: string): readonly VmRecord[] {
  const index = INDEXES.get(desired) ?? indexOf(desired);
  INDEXES.set(desired, index);
  return index.get(replication) ?? [];
}

function indexOf(desired: DesiredVms): Map<string, VmRecord[]> {
  const index = new Map<string, VmRecord[]>();
  for (const { record } of Object.values(desired))
    for (const id of record.storages.flatMap((name) => replicationOfStorage(name) ?? []))
      index.set(id, [...(index.get(id) ?? []), record]);
  return index;
}

/** The managed VM whose next start uses the replication. */
export function vmOfReplication(desired: DesiredVms, replication: string): VmId | undefined {
  return usersOf(desired, replication).findLast(({ wanted }) => wanted !== "undefined")?.vm;
}

/**
 * Whether no VM has the replication any more. It is committed together with its VM's definition, so `desired` from the
 * same read has that. Only the record of its host, `newestOf`, shows that a forgotten VM has ended.
 */
export function isUnused(
  desired: DesiredVms,
  replication: string,
  newestOf: (vm: VmId) => VmRecord | undefined,
): boolean {
  if (vmOfReplication(desired, replication) !== undefined) return false;
  return usersOf(desired, replication).every((record) => isGivenUp(newestOf(record.vm) ?? record));
}
