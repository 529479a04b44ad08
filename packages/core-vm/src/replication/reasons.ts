/** Records what happens to the copies. The shell puts the VM's name before each message. */
import type { Replication } from "@quorate/contracts";
import type { CopyFacts, CopyStep, ReplicationContext, SeenCopy } from "./state.ts";

/** Explains a record that this host has committed. */
export function explainCommit(context: ReplicationContext, before: Replication, record: Replication): void {
  const [was, is] = [before, record].map(
    ({ copies }) =>
      copies.find(({ node, isCurrent }) => isCurrent && node !== context.state.config.node)?.node,
  );
  const known = { replication: record.id, epoch: record.epoch };
  if (was !== undefined && is === undefined) {
    const message = `A quorum has stored that the copy on node ${was} is out of date. The disks go on with this host's copy alone.`;
    context.recordReason("DISKS_ALONE", message, { ...known, peer: was });
  }
  if (was === undefined && is !== undefined)
    context.recordReason("DISKS_REPLICATED", `The copy on node ${is} is current.`, { ...known, peer: is });
}

/** Explains a resync of whole disks that this host has begun. */
export function explainFullResync(context: ReplicationContext, { kind, id }: CopyStep): void {
  const which = kind === "invalidate" ? "The copy on this host" : "The copy on the other host";
  const message = `${which} is being copied anew, because a disk's cache may have lost writes that DRBD does not track.`;
  context.recordReason("COPY_RESYNCING", message, { replication: id });
}

export function explainInspection(
  context: ReplicationContext,
  facts: CopyFacts,
  seen: SeenCopy | null,
): void {
  const { id: replication, seen: before } = facts;
  if (seen?.hasFailedFlush === true && before?.hasFailedFlush !== true) {
    const message =
      "The disk below the copy on this host has failed to flush, so the copy may have lost writes.";
    context.recordReason("COPY_FAILED", message, { replication });
  }
  if (seen === null || before === null) return;
  if (seen.isUp && seen.disk === "diskless" && before.disk !== "diskless")
    context.recordReason("COPY_FAILED", "The copy on this host has failed, or its disk is full.", {
      replication,
    });
  if (seen.resync === "target" && before.resync !== "target")
    context.recordReason("COPY_RESYNCING", "The copy on this host is being updated from the other one.", {
      replication,
    });
}
