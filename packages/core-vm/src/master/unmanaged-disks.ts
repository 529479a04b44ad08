/** What a node knows about the disks of unmanaged domains. It is stored nowhere, so hosts pass on those of a silent one. */
import type { NodeId, UnmanagedDisks, VmReport } from "@quorate/contracts";
import type { RelocatorState } from "./state.ts";

/** Returns the domains by host: from its own report or, if this process has had none, from another host's. */
export function unmanagedByHost({ cluster, config }: RelocatorState): Map<NodeId, UnmanagedDisks[]> {
  const all = Object.values(cluster.reports);
  const found = new Map(all.map(({ node, unmanaged = [] }) => [node, unmanaged]));
  for (const { node, domains } of all.flatMap(({ unmanagedElsewhere = [] }) => unmanagedElsewhere))
    if (!found.has(node) && config.nodes.includes(node)) found.set(node, domains);
  return found;
}

/** Adds to a host's report what it knows of silent hosts, which a master that has started since cannot hear. */
export function withUnmanagedElsewhere(report: VmReport, state: RelocatorState, nowUs: number): VmReport {
  const { config, reportedAtUs } = state;
  const unmanagedElsewhere = [...unmanagedByHost(state)].flatMap(([node, domains]) => {
    const isSilent = nowUs - (reportedAtUs[node] ?? Number.NEGATIVE_INFINITY) >= config.tokenUs;
    const isOther = node !== config.node && config.nodes.includes(node);
    return isSilent && isOther && domains.length > 0 ? { node, domains } : [];
  });
  // `sequence` must stay the last key.
  return unmanagedElsewhere.length === 0 ? report : { unmanagedElsewhere, ...report };
}
