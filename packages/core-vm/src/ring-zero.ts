/**
 * A further ring keeps a host in the cluster when it loses ring 0. Its VMs must not stay unreachable because of that
 * (ADR 95). These functions judge the loss on that host. No safety rests on them.
 */
import {
  type ClusterConfig,
  type NodeId,
  type Peer,
  type PeersMessage,
  quorumOf,
  type VmReport,
  votersOf,
} from "@quorate/contracts";
import { activeVms } from "./agent/idle.ts";
import type { VmHostState } from "./agent/state.ts";
import { usesFencingStorage } from "./placement.ts";

function isJoined({ state }: Peer): boolean {
  return state === "joined";
}

/** A peer's links are sorted by ring. */
function isOnRingZero({ links: [first] }: Peer): boolean {
  return first === undefined || (first.hears && first.heard);
}

/** Whether this host reaches some hosts only on further rings, and would have no quorum without those. */
export function lacksRingZero({ node, peers }: PeersMessage, config: ClusterConfig): boolean {
  const joined = peers.filter(isJoined);
  if (joined.every(isOnRingZero)) return false;
  const reached = new Set([node, ...joined.filter(isOnRingZero).map((peer) => peer.node)]);
  const { nodes, totalVotes } = votersOf(config);
  const votes = nodes.reduce((sum, voter) => sum + (reached.has(voter.id) ? voter.votes : 0), 0);
  return votes < quorumOf(totalVotes);
}

/**
 * Whether this host should leave the view, by ignoring its further rings. A VM whose requests wait for a SAN cannot be
 * destroyed, so it starts elsewhere only once its host is fenced. That cuts off all VMs here, so none may be healthy.
 */
export function shouldWithdraw(
  host: VmHostState,
  { peers }: PeersMessage,
  reports: Readonly<Record<NodeId, VmReport | undefined>>,
): boolean {
  const { network, storageGone } = host;
  if (network.withoutRingZeroSinceUs === undefined || peers.some(({ links }) => links[0]?.hears))
    return false;
  const records = activeVms(host).flatMap(({ instance, record }) => (instance && record) ?? []);
  const isGone = (storage: string) => storageGone.includes(storage);
  const isAnyHealthy = records.some(
    ({ vm, storages, unprotected }) =>
      unprotected !== undefined || !(storages.some(isGone) || (network.cutOff[vm] ?? []).length > 0),
  );
  if (isAnyHealthy) return false;
  // A host that has ring 0 keeps its quorum without this one.
  const others = peers.filter(isJoined).flatMap(({ node }) => reports[node] ?? []);
  const heirs = others.filter(({ withoutRingZero }) => withoutRingZero !== true);
  return records.some(
    (record) =>
      usesFencingStorage(record) &&
      record.storages.some(isGone) &&
      heirs.some((heir) => !record.storages.some((storage) => heir.storageGone.includes(storage))),
  );
}
