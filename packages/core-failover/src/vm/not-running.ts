import type { NodeId, VmId } from "@quorate/contracts";
import type { RelocatorState } from "./relocator-state.ts";
import { silentHosts } from "./silent-hosts.ts";
import { caredFor, supposedTurn } from "./survey.ts";

/**
 * Returns the VMs that should run and are not known to: they wait for a host, have crashed, are paused or cut off, or
 * their host does not report. Only the master knows this.
 */
export function vmsNotRunning(state: RelocatorState, nowUs: number): VmId[] {
  const { masterState, judgement, blocked } = state;
  if (masterState === null || judgement === null) return Object.keys(blocked);
  const turn = supposedTurn({ ...state, masterState, judgement }, nowUs);
  const silent = new Set(silentHosts(state, true, nowUs));
  const isCurrent = (node: NodeId) => !silent.has(node) && state.reports[node]?.hypervisorSilent !== true;
  const idle = caredFor(turn).flatMap(({ entry: { vm, owner }, newest }) => {
    const copy = owner !== null && isCurrent(owner) ? turn.known.at.get(owner)?.copies.get(vm) : undefined;
    const isConnected = copy?.confirmed === true || copy?.unprotected === true;
    const runs = copy?.state === "migrating" || (copy?.state === "running" && isConnected);
    return newest.record.wanted === "running" && !runs ? vm : [];
  });
  return [...new Set([...Object.keys(blocked), ...idle])];
}
