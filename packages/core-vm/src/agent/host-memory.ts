/** Notes how much memory a VM has shared this host with, so that no limit keeps it from running so again (ADR 108). */
import type { VmRecord } from "@quorate/contracts";
import { runningSize } from "../placement.ts";
import type { VmFacts } from "./facts.ts";

function hasGuest(record: VmRecord): boolean {
  return record.released === null && record.started != null && record.started.hold === undefined;
}

export function guestMemoryMib(records: readonly VmRecord[]): number {
  return records.reduce((sum, record) => sum + (hasGuest(record) ? runningSize(record).memoryMib : 0), 0);
}

/** After a power cut, the records that are not released yet are those of the VMs that ran together. */
export function noteHostMemory(all: readonly VmFacts[]): void {
  const totalMib = guestMemoryMib(all.flatMap(({ record }) => record ?? []));
  for (const facts of all) {
    const { record } = facts;
    if (record !== null && hasGuest(record)) facts.ranWithMib = Math.max(facts.ranWithMib ?? 0, totalMib);
    else if (record?.released !== null) facts.ranWithMib = record?.released.ranWithMib;
  }
}
