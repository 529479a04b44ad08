import type { NodeId, VmId } from "@quorate/contracts";
import type { RelocatorState } from "./state.ts";
import { silentHosts } from "./silent-hosts.ts";
import { managedVms } from "./queries.ts";
import { queryContext } from "./query-context.ts";

/**
 * Returns the VMs that should run and are not known to: they wait for a host, have crashed, are paused or cut off, or
 * their host does not report. Only the master knows this.
 */
export function vmsNotRunning(state: RelocatorState, nowUs: number): VmId[] {
  const { blocked } = state;
  const context = queryContext(state, nowUs);
  if (context === null) return Object.keys(blocked);
  const silent = new Set(silentHosts(state, true, nowUs));
  const isCurrent = (node: NodeId) =>
    !silent.has(node) && state.cluster.reports[node]?.hypervisorSilent !== true;
  const idle = managedVms(context).flatMap(({ entry, newest }) => {
    const { vm } = entry;
    const { owner } = entry.state;
    const instance =
      owner !== null && isCurrent(owner) ? context.known.at.get(owner)?.instances.get(vm) : undefined;
    const isConnected =
      instance?.confirmed === true || instance?.runsOn === true || instance?.unprotected === true;
    const runs = instance?.state === "migrating" || (instance?.state === "running" && isConnected);
    return newest.record.wanted === "running" && !runs ? vm : [];
  });
  return [...new Set([...Object.keys(blocked), ...idle])];
}
