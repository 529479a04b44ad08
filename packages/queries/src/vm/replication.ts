/** The replicated disks of each VM, as they are shown. */
import type { NodeId, ReplicatedVm } from "@quorate/contracts";
import type { ReplicationLine } from "./copy-texts.ts";

/** The last report of a silent host may be old, so the state of its copy counts as unknown. */
export function replicationsByVm(
  replicated: readonly ReplicatedVm[],
  isReporting: (host: { node: NodeId }) => boolean,
  own: readonly ReplicatedVm[] = [],
): ReadonlyMap<string, ReplicationLine> {
  // A master of an earlier version does not pass this on, but this host reads the same reports.
  const verifications = new Map(own.map(({ storage, verification }) => [storage, verification]));
  return new Map(
    replicated.map(({ vm, ...replication }) => {
      const verification = replication.verification ?? verifications.get(replication.storage);
      const copies = replication.copies.map((copy) => {
        const { node, paths, isRecordedCurrent } = copy;
        return isReporting(copy) ? copy : { node, paths, isRecordedCurrent, state: null };
      });
      return [vm, { ...replication, copies, ...(verification === undefined ? {} : { verification }) }];
    }),
  );
}
