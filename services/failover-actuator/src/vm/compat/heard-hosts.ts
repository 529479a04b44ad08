import { hostsWithout, type NodeId, type VmFeature } from "@quorate/contracts";
import type { ClusterReader } from "@quorate/core-vm";

/** Whether all of `nodes` that have reported have the feature. */
export function heardHostsHave(
  feature: VmFeature,
  nodes: readonly NodeId[],
  { reports }: Pick<ClusterReader, "reports">,
): boolean {
  const heard = nodes.filter((node) => node in reports);
  return hostsWithout(feature, heard, reports).length === 0;
}
