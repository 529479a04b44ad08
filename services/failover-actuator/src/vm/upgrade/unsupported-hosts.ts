/** A host that was down during the upgrade may rejoin with a release before 1.1.0 (ADR 32). */
import { QuorateError, UNSUPPORTED_RELEASE_REMEDY } from "@quorate/contracts";
import type { ClusterReader } from "@quorate/core-vm";

/**
 * Throws QuorateError if a host has reported such a release. As master, it might start a VM whose disks are held, shut a
 * released VM down, or start a replicated VM from an outdated copy.
 */
export function refuseUnsupportedHosts(cluster: Pick<ClusterReader, "unsupportedHosts">): void {
  const [node] = cluster.unsupportedHosts();
  if (node === undefined) return;
  throw new QuorateError(
    "UNSAFE",
    `Node ${node} runs a release before 1.1.0. Nothing was changed.`,
    UNSUPPORTED_RELEASE_REMEDY,
  );
}
