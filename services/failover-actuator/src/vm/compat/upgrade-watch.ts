import { hostsWithout, type NodeId, VM_FEATURES, type VmFeature } from "@quorate/contracts";
import type { ClusterReader } from "@quorate/core-vm";

/** `quorate upgrade` waits this long for a host to be healthy. */
const LAST_HOST_MS = 120_000;

/** The members whose version lacks the feature. */
export function olderMembers(
  { reports, members = [] }: Pick<ClusterReader, "reports" | "members">,
  feature: VmFeature,
): NodeId[] {
  const heard = members.filter((node) => reports[node] !== undefined);
  return hostsWithout(feature, heard, reports);
}

/**
 * Flags in this host's report that an upgrade is in progress. The host that is upgraded last never sees an older one,
 * so it learns of the upgrade from the others, which keep the flag until `quorate upgrade` must have ended.
 */
export class UpgradeWatch {
  #olderHeardMs = Number.NEGATIVE_INFINITY;

  reported(cluster: Parameters<typeof olderMembers>[0], nowMs = performance.now()): { upgrading?: true } {
    if (VM_FEATURES.some((feature) => olderMembers(cluster, feature).length > 0)) this.#olderHeardMs = nowMs;
    return nowMs < this.#olderHeardMs + LAST_HOST_MS ? { upgrading: true } : {};
  }
}
