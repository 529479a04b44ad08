/** The changes of `ClusterVms`. Each returns the next revision, or the same object if nothing has changed. */
import {
  type DesiredVm,
  isSameJson,
  type LeaseGrace,
  type StoredProofs,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import type { ClusterVms, StoredRecord } from "./cluster-vms.ts";
import { byName, carryIndex } from "./vm-index.ts";

/** The caller has checked that the report is the host's newest. */
export function withReport(cluster: ClusterVms, received: VmReport): ClusterVms {
  const known = cluster.reports[received.node];
  const whole = withLostRecords(received, known);
  if (known !== undefined && isSameJson(known, { ...whole, sequence: known.sequence })) return cluster;
  const { records, changed } = compareRecordLists(known?.records ?? [], whole.records);
  const report = { ...whole, records };
  const reports = { ...cluster.reports, [report.node]: report };
  return carryIndex(
    cluster,
    { ...cluster, revision: cluster.revision + 1, reports },
    { report, vms: changed },
  );
}

/** A host that has lost its records gets them back later. Until then, the records from its previous report are retained. */
function withLostRecords(report: VmReport, known: VmReport | undefined): VmReport {
  if (report.recordsLost !== true || known === undefined) return report;
  const named = new Set(report.records.map(({ vm }) => vm));
  return { ...report, records: [...report.records, ...known.records.filter(({ vm }) => !named.has(vm))] };
}

/** An unchanged record stays the same object, so that later comparisons end at once. */
function compareRecordLists(before: VmRecord[], after: VmRecord[]): { records: VmRecord[]; changed: VmId[] } {
  const old = byName(before);
  const records = after.map((record) => {
    const known = old.get(record.vm);
    return known !== undefined && isSameJson(known, record) ? known : record;
  });
  const now = byName(records);
  const changed = [...new Set([...old.keys(), ...now.keys()])].filter((vm) => old.get(vm) !== now.get(vm));
  return { records: changed.length === 0 ? before : records, changed };
}

/** A replica is read once for each mastership and may differ for every VM, so the index is built anew. */
export function withReplica(cluster: ClusterVms, replica: readonly StoredRecord[]): ClusterVms {
  return { ...cluster, revision: cluster.revision + 1, replica };
}

/** Entries of the cluster's records, from the master of `term`. `isComplete` means that there are no others. */
export interface DesiredUpdate {
  readonly changed: readonly DesiredVm[];
  /** Set if that record is among them. It is null if it cannot be read. */
  readonly grace?: LeaseGrace | null | undefined;
  /** Set if that record is among them. */
  readonly proofs?: StoredProofs | undefined;
  readonly isComplete: boolean;
  readonly term: number;
}

export function withDesiredVms(
  cluster: ClusterVms,
  { changed, grace: newGrace, proofs: newProofs, isComplete, term }: DesiredUpdate,
): ClusterVms {
  const isEmpty = changed.length === 0 && newGrace === undefined && newProofs === undefined;
  if (!isComplete && isEmpty && cluster.desired?.term === term) return cluster;
  const grace = isComplete || newGrace !== undefined ? newGrace : cluster.desired?.grace;
  const proofs = isComplete ? newProofs : (newProofs ?? cluster.desired?.proofs);
  const entries = Object.fromEntries(changed.map((each) => [each.record.vm, each]));
  const vms = isComplete ? entries : { ...cluster.desired?.vms, ...entries };
  const desired = { vms, term, ...(grace !== undefined && { grace }), ...(proofs && { proofs }) };
  const next = { ...cluster, revision: cluster.revision + 1, desired };
  return isComplete ? next : carryIndex(cluster, next, { vms: Object.keys(entries) });
}
