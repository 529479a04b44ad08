/** Where a VM's guest last ran, which gives it a right to that host's memory (ADR 108). */
import type { VmRecord } from "@quorate/contracts";
import type { StoredRecord } from "./cluster/cluster-vms.ts";

export function hasGuest(record: VmRecord): boolean {
  return record.released === null && record.started != null && record.started.hold === undefined;
}

export function lastRunIn({ node, record }: StoredRecord): NonNullable<VmRecord["lastRun"]> {
  // The field describes an earlier run until this one is released.
  if (hasGuest(record)) return { node };
  return record.lastRun ?? (record.placement.term === 0 ? { node, withMib: 0 } : { node });
}
