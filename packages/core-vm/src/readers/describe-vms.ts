/** The part of the answer to the request `machines` that comes from the cores. */
import { readsAsHost, type VmFilter, type VmId } from "@quorate/contracts";
import type { DesiredVms, StoredRecord } from "../cluster/cluster-vms.ts";
import { isDone, withDesired } from "../desired.ts";
import { forgottenVms } from "../forgotten.ts";
import { entriesAmong, type VmSelection } from "../master/query-context.ts";
import { askedVms, groupsOf, reportAbout, type VmReaders, withRelatedVms } from "./vm-filter.ts";

interface DescribeOptions {
  /** Without it, all VMs are described. */
  readonly filter: VmFilter | undefined;
  /** Whether this host has read the cluster's records. */
  readonly usesRecords: boolean;
}

/** `vms` and `newest` are the VMs in the answer and their records, for the parts that the caller adds. */
export function describeVms(readers: VmReaders, { filter, usesRecords }: DescribeOptions) {
  const { cluster, master, inventory } = readers;
  const asked = filter === undefined ? undefined : askedVms(readers, filter);
  const vms = asked === undefined ? undefined : withRelatedVms(readers, asked);
  const newest = vms === undefined ? inventory.all() : [...vms].flatMap((vm) => inventory.find(vm) ?? []);
  const { desired, saved } = commandsAmong(readers, vms);
  const answer = {
    ...master.describe(vms),
    silent: cluster.silentHosts(),
    reports: filter?.withoutReports === true ? [] : reportsAbout(readers, vms, newest),
    recorded: usesRecords ? recordedVms(desired, saved) : undefined,
    forgotten: forgottenVms(desired, saved, cluster.nodes),
    groups: groupsOf(readers, asked),
    rules: cluster.policy.rules?.filter(({ vm }) => vms?.has(vm) !== false),
    filtered: filter === undefined ? undefined : { namesLikeHosts: namesLikeHosts(readers) },
  };
  return { answer, vms, newest };
}

function reportsAbout({ inventory }: VmReaders, vms: VmSelection, newest: readonly StoredRecord[]) {
  if (vms === undefined) return inventory.reports;
  const storages = new Set(newest.flatMap(({ record }) => record.storages));
  return inventory.reports.map((report) => reportAbout(report, vms, storages));
}

/** Returns the entries of the cluster's records, and the records on the hosts' disks that should reflect them. */
function commandsAmong({ cluster, inventory }: VmReaders, vms: VmSelection) {
  const all = cluster.desired?.vms ?? {};
  if (vms === undefined) return { desired: all, saved: inventory.ofHosts("saved") };
  const saved = [...vms].flatMap((vm) => inventory.ofVm(vm, "saved") ?? []);
  return {
    desired: Object.fromEntries(entriesAmong(all, vms)),
    saved: new Map(saved.map((stored) => [stored.record.vm, stored])),
  };
}

/** The VMs that the cluster's records show differently from the hosts' reports. */
function recordedVms(desired: DesiredVms, saved: ReadonlyMap<VmId, StoredRecord>) {
  return Object.entries(desired).flatMap(([vm, entry]) => {
    const stored = saved.get(vm);
    const current = withDesired(stored, entry);
    return current === stored ? [] : [{ ...current, isDone: isDone(stored, entry) }];
  });
}

function namesLikeHosts({ inventory }: VmReaders): string[] {
  const names = new Set<string>();
  for (const { record } of inventory.all()) if (readsAsHost(record.vm)) names.add(record.vm);
  for (const { copies } of inventory.reports) for (const { vm } of copies) if (readsAsHost(vm)) names.add(vm);
  return [...names];
}
