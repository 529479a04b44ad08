/** What every host knows about the cluster's VMs: the hosts' reports, the replica and the cluster's records (ADR 71). */
import type {
  DesiredVm,
  LeaseGrace,
  NodeId,
  StoredProofs,
  VmId,
  VmRecord,
  VmReport,
} from "@quorate/contracts";

/** A record and the host that stores it. */
export interface StoredRecord {
  readonly node: NodeId;
  readonly record: VmRecord;
}

export type DesiredVms = Readonly<Record<VmId, DesiredVm>>;

/** Plain data that is never modified. The functions of `updates.ts` return the same object if nothing has changed. */
export interface ClusterVms {
  /** Increases with every change. */
  readonly revision: number;
  /** The newest report of each host, from any term. A repetition does not replace it, so its `sequence` may be old. */
  readonly reports: Readonly<Record<NodeId, VmReport>>;
  /** The hosts' records, as the replica has them. */
  readonly replica: readonly StoredRecord[];
  /** The cluster's committed records, as the master of `term` provided them. Absent if the shell does not supply them. */
  readonly desired?: {
    readonly vms: DesiredVms;
    readonly term: number;
    /** Absent if none has been committed, and null if this version cannot read it. */
    readonly grace?: LeaseGrace | null;
    readonly proofs?: StoredProofs;
  };
}

export function createClusterVms(): ClusterVms {
  return { revision: 0, reports: {}, replica: [] };
}
