import { compareRecords, type UnprotectedMark, type VmId, type VmReport } from "@quorate/contracts";
import type { StoredRecord } from "./cluster-vms.ts";

/** Returns, for each VM that may run without a lease, the newest mark that no newer record has superseded (ADR 46). */
export function marksOf(
  reports: readonly VmReport[],
  newest: ReadonlyMap<VmId, StoredRecord>,
): ReadonlyMap<VmId, UnprotectedMark> {
  const marks = new Map<VmId, UnprotectedMark>();
  for (const { node, record } of newest.values()) {
    const { vm, unprotected, placement } = record;
    if (unprotected !== undefined) marks.set(vm, { vm, node, placement, revision: unprotected.revision });
  }
  for (const report of reports) {
    for (const mark of report.marks ?? []) {
      const known = marks.get(mark.vm) ?? newest.get(mark.vm)?.record;
      if (known === undefined || compareRecords(mark, known) > 0) marks.set(mark.vm, mark);
    }
  }
  return marks;
}
