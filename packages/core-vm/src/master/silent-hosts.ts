/**
 * A host's last report is retained for ever, so that its records survive it. What that report says about running VMs
 * goes stale.
 */
import type { NodeId, VmId } from "@quorate/contracts";
import { isHostAwaited } from "./relocate-after.ts";
import type { RelocatorState } from "./state.ts";
import { isFencedFor, newestRecord } from "./queries.ts";
import { queryContext, type VmSelection } from "./query-context.ts";
import { entryNamed } from "./readiness.ts";
import { isAwaited } from "./wait-reasons.ts";

/** A busy member may be late with a few reports. */
const LATE_US = 3_000_000;

/**
 * Returns the hosts whose last report is too old to show what runs there. Every host reports twice per token. Without a
 * lease (`hasLease`), this host's list of members may be out of date and is not used.
 */
export function silentHosts(state: RelocatorState, hasLease: boolean, nowUs: number): NodeId[] {
  const { config, quorumStatus, cluster, reportedAtUs } = state;
  return Object.values(cluster.reports).flatMap(({ node }) => {
    const isMember = node === config.node || (hasLease && quorumStatus?.members.includes(node) === true);
    const limitUs = isMember ? Math.max(LATE_US, 2 * config.tokenUs) : config.tokenUs;
    return nowUs - (reportedAtUs[node] ?? 0) > limitUs ? node : [];
  });
}

/**
 * Returns the VMs that are certainly down with their host: it is fenced for them, and is no longer expected back with
 * their memory. Only the master knows this.
 */
export function vmsDownWithHost(state: RelocatorState, nowUs: number, vms?: VmSelection): VmId[] {
  const context = queryContext(state, nowUs);
  if (context === null) return [];
  return [...(vms ?? context.known.names)].filter((vm) => {
    const stored = newestRecord(context, vm);
    if (stored === null) return false;
    const { record } = stored;
    const node = entryNamed(context, vm)?.state.owner ?? (record.released === null ? stored.node : null);
    if (node === null || !isFencedFor(context, node, record)) return false;
    const isOff = context.masterState.proofs[node] !== undefined;
    return isOff || !(isAwaited(context, { node, record }) || isHostAwaited(context, node, record));
  });
}
