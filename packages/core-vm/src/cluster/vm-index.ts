/**
 * The index of `ClusterVms` by VM and by host. It follows from that data alone, so it is kept beside the state and
 * stays out of recordings.
 */
import {
  compareRecords,
  type InstanceReport,
  invariant,
  newestRecordOf,
  type NodeId,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import type { ClusterVms, StoredRecord } from "./cluster-vms.ts";
import { type RecordsByVm, recordsByVm, withCommands } from "./newest.ts";

export interface VmIndex {
  /** Each VM's records in the hosts' reports, sorted by node. It is the same map until one of them changes. */
  readonly reported: RecordsByVm;
  /** The newest record of each VM, from the reports and the replica, with the commands applied. Sorted by name. */
  readonly newest: ReadonlyMap<VmId, StoredRecord>;
  /** The keys of `newest`. */
  readonly names: readonly VmId[];
  readonly at: ReadonlyMap<NodeId, HostIndex>;
}

interface HostIndex {
  readonly records: ReadonlyMap<VmId, VmRecord>;
  readonly instances: ReadonlyMap<VmId, InstanceReport>;
}

/** What differs between two revisions: a host's report, and the VMs whose records or commands have changed. */
interface Change {
  readonly report?: VmReport;
  readonly vms: readonly VmId[];
}

const INDEXES = new WeakMap<ClusterVms, VmIndex>();

export function indexOf(cluster: ClusterVms): VmIndex {
  let index = INDEXES.get(cluster);
  if (index === undefined) {
    index = buildIndex(cluster);
    INDEXES.set(cluster, index);
  }
  return index;
}

function buildIndex(cluster: ClusterVms): VmIndex {
  const reports = Object.values(cluster.reports);
  const at = new Map(reports.map((report) => [report.node, hostIndexOf(report)]));
  const stored = [...at].flatMap(([node, { records }]) =>
    [...records.values()].map((record) => ({ node, record })),
  );
  const reported = recordsByVm(stored);
  const inReplica = recordsByVm(cluster.replica).keys();
  const names = [
    ...new Set([...reported.keys(), ...inReplica, ...Object.keys(cluster.desired?.vms ?? {})]),
  ].sort();
  const newest = new Map<VmId, StoredRecord>();
  for (const vm of names) setNewest(newest, cluster, reported, vm);
  return { reported, newest, names, at };
}

/** Derives the next revision's index from the previous one, if that has been built. Only the changed VMs are merged again. */
export function carryIndex(before: ClusterVms, after: ClusterVms, { report, vms }: Change): ClusterVms {
  const old = INDEXES.get(before);
  if (old === undefined) return after;
  const at = report === undefined ? old.at : new Map(old.at).set(report.node, hostIndexOf(report));
  const reported =
    report === undefined || vms.length === 0 ? old.reported : withRecordsOf(old, report.node, at, vms);
  const { newest, names } = vms.length === 0 ? old : withNewest(old, after, reported, vms);
  const index = { reported, newest, names, at };
  invariant(after.revision === before.revision + 1, "each change of the cluster's VMs is one revision");
  assertIndex(index, vms);
  INDEXES.set(after, index);
  return after;
}

function withRecordsOf(old: VmIndex, node: NodeId, at: VmIndex["at"], vms: readonly VmId[]): RecordsByVm {
  const reported = new Map(old.reported);
  for (const vm of vms) {
    const record = at.get(node)?.records.get(vm);
    const all = (reported.get(vm) ?? []).filter((each) => each.node !== node);
    if (record !== undefined) all.push({ node, record });
    if (all.length === 0) reported.delete(vm);
    else
      reported.set(
        vm,
        all.sort((left, right) => left.node - right.node),
      );
  }
  return reported;
}

function withNewest(old: VmIndex, cluster: ClusterVms, reported: RecordsByVm, vms: readonly VmId[]) {
  const newest = new Map(old.newest);
  for (const vm of vms) setNewest(newest, cluster, reported, vm);
  if (vms.every((vm) => newest.has(vm) === old.newest.has(vm))) return { newest, names: old.names };
  const sorted = new Map([...newest].sort(([left], [right]) => (left < right ? -1 : 1)));
  return { newest: sorted, names: [...sorted.keys()] };
}

function setNewest(
  newest: Map<VmId, StoredRecord>,
  cluster: ClusterVms,
  reported: RecordsByVm,
  vm: VmId,
): void {
  const stored = newestRecordOf([
    ...(reported.get(vm) ?? []),
    ...(recordsByVm(cluster.replica).get(vm) ?? []),
  ]);
  const current = withCommands(cluster, vm, stored);
  if (current === undefined) newest.delete(vm);
  else newest.set(vm, current);
}

/** Fencing goes by the newest record, so an index that has lost one must not be used. */
function assertIndex({ newest, names, at }: VmIndex, vms: readonly VmId[]): void {
  invariant(names.length === newest.size, "every VM's name is listed once");
  for (const vm of vms) {
    const current = newest.get(vm)?.record;
    invariant(current === undefined || current.vm === vm, "a record is listed under its own name");
    for (const { records } of at.values()) {
      const record = records.get(vm);
      if (record === undefined) continue;
      invariant(
        current !== undefined && compareRecords(current, record) >= 0,
        "no host has a record newer than the newest",
      );
    }
  }
}

function hostIndexOf({ records, copies }: VmReport): HostIndex {
  return { records: byName(records), instances: byName(copies) };
}

export function byName<Of extends { vm: VmId }>(all: readonly Of[]): ReadonlyMap<VmId, Of> {
  const named = new Map<VmId, Of>();
  for (const each of all) named.set(each.vm, each);
  return named;
}
