/** Notes how much memory a VM has shared this host with, so that no limit keeps it from running so again (ADR 108). */
import type { NodeId, VmRecord } from "@quorate/contracts";
import { hasGuest } from "../last-run.ts";
import { runningSize, samePlacement } from "../placement.ts";
import type { VmFacts } from "./facts.ts";

function instanceMib(record: VmRecord): number {
  return record.started?.memoryBeforeMib ?? runningSize(record).memoryMib;
}

export function guestMemoryMib(records: readonly VmRecord[]): number {
  return records.reduce((sum, record) => sum + (hasGuest(record) ? instanceMib(record) : 0), 0);
}

/** A running VM that is redefined with more memory has not run with that, and so has no right to it. */
export function withMemoryBefore(before: VmRecord, next: VmRecord): VmRecord {
  const memoryBeforeMib = instanceMib(before);
  if (next.started == null || next.memoryMib <= memoryBeforeMib) return next;
  return { ...next, started: { ...next.started, memoryBeforeMib } };
}

/** After a power cut, the records that are not released yet are those of the VMs that ran together. */
export function noteHostMemory(all: readonly VmFacts[]): void {
  const totalMib = guestMemoryMib(all.flatMap(({ record }) => record ?? []));
  for (const facts of all) {
    const { record, begun, instance } = facts;
    if (record === null || !hasGuest(record)) delete facts.ranWithMib;
    else if (!samePlacement(begun?.placement, record.placement) || instance?.state === "running")
      facts.ranWithMib = Math.max(facts.ranWithMib ?? 0, totalMib);
  }
}

/** A hold or a failed start leaves the record's last run as it is. */
export function lastRunAtRelease(node: NodeId, { record, ranWithMib }: VmFacts): Pick<VmRecord, "lastRun"> {
  if (ranWithMib === undefined) return {};
  const earlierMib = record?.lastRun?.node === node ? (record.lastRun.withMib ?? 0) : 0;
  return { lastRun: { node, withMib: Math.max(earlierMib, ranWithMib) } };
}
