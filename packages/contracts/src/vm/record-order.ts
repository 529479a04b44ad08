/** The one place that decides which of a VM's records is the newest, for the cores and for the queries. */
import type { PlacementName, VmRecord } from "./record.ts";

export function comparePlacements(left: PlacementName, right: PlacementName): number {
  return left.term - right.term || left.number - right.number;
}

type Revised = Pick<VmRecord, "placement" | "revision">;

/** Orders two records of one VM by placement, then by revision. The greater one is newer. */
export function compareRecords(left: Revised, right: Revised): number {
  return comparePlacements(left.placement, right.placement) || left.revision - right.revision;
}

/** Of equally new records, the first one wins. */
export function newestRecordOf<Stored extends { readonly record: Revised }>(
  records: readonly Stored[],
): Stored | undefined {
  let newest: Stored | undefined;
  for (const each of records)
    if (newest === undefined || compareRecords(each.record, newest.record) > 0) newest = each;
  return newest;
}
