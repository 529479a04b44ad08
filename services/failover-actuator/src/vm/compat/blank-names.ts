/**
 * Keeps VM names with blanks away from hosts of an older version. Such a host rejects a whole report, or its whole file
 * of records, because of one such name.
 */
import {
  type FeatureInUse,
  hasBlanks,
  hostsWithout,
  type NodeId,
  QuorateError,
  quotedForShell,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { isGivenUp, type ClusterReader, type Inventory } from "@quorate/core-vm";

type Cluster = Pick<ClusterReader, "node" | "nodes" | "reports">;
type Records = Pick<Inventory, "all">;

function olderHosts({ node: own, nodes, reports }: Cluster): NodeId[] {
  const others = nodes.filter((node) => node !== own);
  return hostsWithout("names-with-blanks", others, reports);
}

function managedWithBlanks(inventory: Records): string[] {
  return inventory
    .all()
    .flatMap(({ record }) => (hasBlanks(record.vm) && !isGivenUp(record) ? record.vm : []));
}

/**
 * Throws QuorateError unless all hosts accept the name. An existing managed VM with blanks proves that silent hosts do.
 */
export function refuseBlanksTooEarly(vm: string, cluster: Cluster, inventory: Records): void {
  const older = hasBlanks(vm) ? olderHosts(cluster) : [];
  const isProven = () =>
    older.every((node) => cluster.reports[node] === undefined) && managedWithBlanks(inventory).length > 0;
  if (older.length === 0 || isProven()) return;
  throw new QuorateError(
    "DEFINITION_BROKEN",
    `"${vm}" has blanks, which node ${older.join(", node ")} is not known to accept in a VM's name.`,
    "Start all hosts and upgrade them (quorate upgrade), or choose a name without blanks.",
  );
}

/** While there are older hosts, removes unmanaged domains and forgotten VMs with blanks from this host's report. */
export function reportForAllHosts(report: VmReport, cluster: Cluster, inventory: Records): VmReport {
  const lists = [report.copies, report.records, report.failures];
  if (!lists.some((list) => list.some(({ vm }) => hasBlanks(vm))) || olderHosts(cluster).length === 0)
    return report;
  const managed = new Set(managedWithBlanks(inventory));
  // A host that has merely not reported yet may be up to date, and must still learn that a VM was forgotten.
  const isOlderHeard = olderHosts(cluster).some((node) => cluster.reports[node] !== undefined);
  const isReported = ({ vm }: { vm: string }) => !hasBlanks(vm) || managed.has(vm);
  return {
    ...report,
    copies: report.copies.filter(
      (instance) => isReported(instance) || (instance.placement !== null && !isOlderHeard),
    ),
    records: isOlderHeard ? report.records.filter(isReported) : report.records,
    failures: report.failures.filter(isReported),
  };
}

/** Removes forgotten VMs with blanks from the master's table, or an older host's CLI would reject the whole table. */
export function tableForAllHosts<Entry extends { vm: string; owner: NodeId | null }>(
  table: Entry[],
  inventory: Records,
): Entry[] {
  const isSuspect = ({ vm, owner }: Entry) => owner === null && hasBlanks(vm);
  if (!table.some(isSuspect)) return table;
  const managed = new Set(managedWithBlanks(inventory));
  return table.filter((entry) => !isSuspect(entry) || managed.has(entry.vm));
}

/** A forgotten VM's record is never deleted, so it is stored separately, where it does not prevent a downgrade. */
export function isForgottenWithBlanks(record: VmRecord): boolean {
  return hasBlanks(record.vm) && isGivenUp(record);
}

export function namesWithSpacesInUse(inventory: Records): FeatureInUse[] {
  const names = managedWithBlanks(inventory);
  const [first] = names;
  if (first === undefined) return [];
  return [
    {
      feature: "names-with-blanks",
      message: `VMs have names with blanks: ${names.join(", ")}.`,
      remedy: `Stop and rename each of them: quorate vm rename ${quotedForShell(first)} ${first.replaceAll(" ", "-")}`,
    },
  ];
}
