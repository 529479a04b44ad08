/** Which VMs the answer to a filtered request `machines` holds. */
import {
  givesUpFailover,
  replicatedStorage,
  rulesOf,
  type VmFilter,
  type VmId,
  type VmReport,
} from "@quorate/contracts";
import type { Inventory } from "../cluster/inventory.ts";
import type { ClusterReader } from "./cluster-reader.ts";
import type { MasterReader } from "./master-reader.ts";

export interface VmReaders {
  readonly cluster: ClusterReader;
  readonly master: MasterReader;
  readonly inventory: Inventory;
}

/** Returns the VMs that the filter asks for. */
export function askedVms({ cluster, master, inventory }: VmReaders, { vms, node }: VmFilter): Set<VmId> {
  if (node === undefined) return new Set(vms);
  // A drain ends when no VM is left, so every source that could show one on that host counts.
  const records = [
    ...inventory.all().flatMap((stored) => (stored.node === node ? stored.record : [])),
    ...(cluster.reports[node]?.records ?? []),
  ];
  const held = records.filter(({ released }) => released === null).map(({ vm }) => vm);
  return new Set([...vms, ...held, ...master.vmsOwnedBy(node)]);
}

/** Returns the groups that have one of the asked VMs. */
export function groupsOf({ cluster }: VmReaders, asked: ReadonlySet<VmId> | undefined) {
  const { together, apart, softTogether, softApart } = cluster.policy;
  const isAsked = (members: readonly VmId[]) => asked === undefined || members.some((vm) => asked.has(vm));
  return {
    together: together.filter(isAsked),
    apart: apart.filter(isAsked),
    softTogether: softTogether?.filter(isAsked),
    softApart: softApart?.filter(isAsked),
  };
}

/** Adds the VMs on which the description of the asked ones depends. */
export function withRelatedVms(readers: VmReaders, asked: ReadonlySet<VmId>): ReadonlySet<VmId> {
  if (asked.size === 0) return asked;
  const { cluster, inventory } = readers;
  const members = Object.values(groupsOf(readers, asked)).flatMap((groups = []) => groups.flat());
  const awaited = [...asked].flatMap((vm) => rulesOf(cluster.policy.rules, vm)?.after ?? []);
  // An unprotected VM on a SAN keeps its host from being fenced there for the other VMs.
  const unprotected = inventory
    .all()
    .filter(({ record }) => givesUpFailover(record))
    .filter(({ record }) => record.fencedByStorage === true || record.started?.fencedByStorage === true)
    .map(({ record }) => record.vm);
  return new Set([...asked, ...members, ...awaited, ...unprotected]);
}

/**
 * Returns what a report says about its host, these VMs and the copies of their storages. The processors are left out,
 * because their flags are larger than all the rest.
 */
export function reportAbout(
  whole: VmReport,
  vms: ReadonlySet<VmId>,
  storages: ReadonlySet<string>,
): VmReport {
  const {
    unmanaged: _unmanaged,
    unmanagedElsewhere: _unmanagedElsewhere,
    processor: _processor,
    hostModels: _hostModels,
    ...report
  } = whole;
  const isSelected = ({ vm }: { vm: string }) => vms.has(vm);
  return {
    ...report,
    records: report.records.filter(isSelected),
    copies: report.copies.filter(isSelected),
    failures: report.failures.filter(isSelected),
    forcedOff: report.forcedOff?.filter(isSelected),
    restarts: report.restarts?.filter(isSelected),
    portals: report.portals?.filter(isSelected),
    storageHandovers: report.storageHandovers?.filter(isSelected),
    leftovers: report.leftovers?.filter(isSelected),
    hostCpuVms: report.hostCpuVms?.filter((vm) => vms.has(vm)),
    diskCopies: report.diskCopies?.filter(({ replication }) => storages.has(replicatedStorage(replication))),
  };
}
