/** Reads what the hosts report about their copies. */
import type { CopyReport, DiskCopy, NodeId, Replication, VmReport } from "@quorate/contracts";
import type { ReportedCopy } from "../verification/pair.ts";

/** The last report of each host, which outlives its membership. */
export interface HostReports {
  /** The hosts in the view, if that is known. */
  readonly members: readonly NodeId[] | undefined;
  readonly reports: Readonly<Record<NodeId, HostReport>>;
}

interface HostReport extends Pick<VmReport, "node" | "leaving" | "goesDown"> {
  readonly diskCopies?: readonly CopyReport[] | undefined;
}

/** A host that is out of the view counts as reporting nothing. */
function copiesAt({ members, reports }: HostReports, node: NodeId): readonly CopyReport[] | undefined {
  return members?.includes(node) === true ? reports[node]?.diskCopies : undefined;
}

/** The copies of each host other than `own` that has ever reported. */
export function peerCopies(hosts: HostReports, own: NodeId) {
  // If both hosts stop, both copies stay current, so that either host can start the VM later.
  const stays = hosts.reports[own]?.leaving !== true;
  return Object.values(hosts.reports).flatMap(({ node, goesDown }) =>
    node === own ? [] : { node, copies: copiesAt(hosts, node), goesDown: stays && goesDown === true },
  );
}

/** What the copy's host reports, if that host is in the view. */
export function reportOfCopy(
  hosts: HostReports,
  { id, node, isCurrent }: Pick<DiskCopy, "id" | "node" | "isCurrent">,
): CopyReport | undefined {
  const report = copiesAt(hosts, node)?.find(({ copy }) => copy === id);
  // A host that has just returned has not read the commit that left its copy behind.
  return report?.state === "current" && !isCurrent
    ? { ...report, state: "outdated", isUsable: false }
    : report;
}

export function reportedCopies(hosts: HostReports, { copies }: Replication): ReportedCopy[] {
  return copies.map((copy) => ({ id: copy.id, node: copy.node, report: reportOfCopy(hosts, copy) }));
}

/** The copies on which a VM may be started. */
export function usableCopies(hosts: HostReports, { copies }: Replication): DiskCopy[] {
  return copies.filter((copy) => reportOfCopy(hosts, copy)?.isUsable === true);
}

export function hasPrimary(hosts: HostReports, { copies }: Replication): boolean {
  return copies.some((copy) => reportOfCopy(hosts, copy)?.isPrimary === true);
}
