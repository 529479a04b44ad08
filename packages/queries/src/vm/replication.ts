/** The replicated disks of each VM, as they are shown. */
import type { NodeId, ReplicatedVm } from "@quorate/contracts";
import type { ReplicationLine } from "./copy-texts.ts";

/** The last report of a silent host may be old, so the state of its copy counts as unknown. */
export function replicationsByVm(
  replicated: readonly ReplicatedVm[],
  isReporting: (host: { node: NodeId }) => boolean,
): ReadonlyMap<string, ReplicationLine> {
  return new Map(
    replicated.map(({ vm, ...replication }) => {
      const copies = replication.copies.map((copy) => {
        const { node, paths, isRecordedCurrent } = copy;
        return isReporting(copy) ? copy : { node, paths, isRecordedCurrent, state: null };
      });
      return [vm, { ...replication, copies }];
    }),
  );
}
