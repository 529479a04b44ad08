import { hostsWithout, type NodeId, QuorateError, type VmFeature, type VmReport } from "@quorate/contracts";

/** The other hosts, and the last report of each that has sent one. */
export interface Peers {
  readonly nodes: readonly NodeId[];
  readonly reports: Readonly<Record<NodeId, Pick<VmReport, "features" | "leftovers">>>;
}

/** Throws QuorateError if a host is known to lack the feature. `consequence` says what its version would do. */
export function refuseOlderPeers({ nodes, reports }: Peers, feature: VmFeature, consequence: string): void {
  const older = hostsWithout(feature, nodes, reports).filter((each) => each in reports);
  if (older.length === 0) return;
  throw new QuorateError(
    "UNSAFE",
    `Node ${older.join(", node ")} has an older version, which ${consequence}.`,
    "Upgrade all hosts first. See: quorate upgrade --help",
  );
}
