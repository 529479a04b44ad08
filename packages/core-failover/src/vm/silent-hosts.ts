/**
 * A host's last report is retained for ever, so that its records survive it. What that report says about running VMs
 * goes stale.
 */
import type { NodeId, VmId } from "@quorate/contracts";
import { isHostAwaited } from "./relocate-after.ts";
import type { RelocatorState } from "./relocator-state.ts";
import { isFencedFor, supposedTurn } from "./survey.ts";
import { isAwaited } from "./waiting.ts";

/** A busy member may be late with a few reports. */
const LATE_US = 3_000_000;

/**
 * Returns the hosts whose last report is too old to show what runs there. Every host reports twice per token. Without a
 * lease (`hasLease`), this host's list of members may be out of date and is not used.
 */
export function silentHosts(state: RelocatorState, hasLease: boolean, nowUs: number): NodeId[] {
  const { config, judgement, reports, reportedAtUs } = state;
  return Object.values(reports).flatMap(({ node }) => {
    const isMember = node === config.node || (hasLease && judgement?.members.includes(node) === true);
    const limitUs = isMember ? Math.max(LATE_US, 2 * config.tokenUs) : config.tokenUs;
    return nowUs - (reportedAtUs[node] ?? 0) > limitUs ? node : [];
  });
}

/**
 * Returns the VMs that are certainly down with their host: it is fenced for them, and is no longer expected back with
 * their memory. Only the master knows this.
 */
export function vmsDownWithHost(state: RelocatorState, nowUs: number): VmId[] {
  const { masterState, judgement } = state;
  if (masterState === null || judgement === null) return [];
  const turn = supposedTurn({ ...state, masterState, judgement }, nowUs);
  return [...turn.known.newest].flatMap(([vm, { node: keeper, record }]) => {
    const node = masterState.table[vm]?.owner ?? (record.released === null ? keeper : null);
    if (node === null || !isFencedFor(turn, node, record)) return [];
    const isOff = masterState.proofs[node] !== undefined;
    return isOff || !(isAwaited(turn, { node, record }) || isHostAwaited(turn, node, record)) ? vm : [];
  });
}
