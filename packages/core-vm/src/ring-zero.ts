/**
 * A further ring keeps a host in the cluster when it loses ring 0. Its VMs must not stay unreachable because of that
 * (ADR 95). These functions judge the loss on that host. No safety rests on them.
 */
import {
  type ClusterConfig,
  isLeftUnprotected,
  keptNetworksOf,
  type NodeId,
  type Peer,
  type PeersMessage,
  quorumOf,
  type VmRecord,
  type VmReport,
  votersOf,
} from "@quorate/contracts";
import { activeVms } from "./agent/idle.ts";
import type { VmHostState } from "./agent/state.ts";
import { isGated, runsOnLocalDisk, usesFencingStorage } from "./placement.ts";

function isJoined({ state }: Peer): boolean {
  return state === "joined";
}

/** A peer's links are sorted by ring. */
function isOnRingZero({ links: [first] }: Peer): boolean {
  return first === undefined || (first.hears && first.heard);
}

/**
 * Whether this host reaches some hosts only on further rings, and would have no quorum without those. A witness may be
 * reached by another way than ring 0, so it does not count for a host that has lost a cable of its VMs.
 */
export function lacksRingZero(
  { node, peers }: PeersMessage,
  config: ClusterConfig,
  isUnplugged = false,
): boolean {
  const joined = peers.filter(isJoined);
  if (joined.every(isOnRingZero)) return false;
  const reached = new Set([node, ...joined.filter(isOnRingZero).map((peer) => peer.node)]);
  const { nodes, totalVotes } = votersOf(config);
  const voters = nodes.filter(({ id, isWitness }) => reached.has(id) && !(isUnplugged && isWitness === true));
  return voters.reduce((sum, { votes }) => sum + votes, 0) < quorumOf(totalVotes);
}

/**
 * Whether this host should leave the view, by ignoring its further rings. A VM whose requests wait for a SAN cannot be
 * destroyed, and an ungated one's writes could land late. They start elsewhere only once their host is fenced. That
 * cuts off all VMs here, so none may be healthy.
 */
export function shouldWithdraw(
  host: VmHostState,
  { peers }: PeersMessage,
  reports: Readonly<Record<NodeId, VmReport | undefined>>,
): boolean {
  const { network, storageGone, unserved } = host;
  if (network.withoutRingZeroSinceUs === undefined || peers.some(({ links }) => links[0]?.hears))
    return false;
  const records = activeVms(host).flatMap(({ instance, record }) => (instance && record) ?? []);
  const needsFence = (record: VmRecord) =>
    (usesFencingStorage(record) || !isGated(record)) &&
    !runsOnLocalDisk(record) &&
    keptNetworksOf(record, host.config.rules).length === 0 &&
    record.storages.some((storage) => storageGone.includes(storage));
  const isHealthy = (record: VmRecord) =>
    !needsFence(record) &&
    unserved[record.vm] === undefined &&
    (network.cutOff[record.vm] ?? []).length === 0;
  if (records.some((record) => isLeftUnprotected(record) || isHealthy(record))) return false;
  // A host that has ring 0 keeps its quorum without this one.
  const others = peers.filter(isJoined).flatMap(({ node }) => reports[node] ?? []);
  const heirs = others.filter(({ withoutRingZero }) => withoutRingZero !== true);
  const hasHeir = ({ storages }: VmRecord) =>
    heirs.some((heir) => !storages.some((storage) => heir.storageGone.includes(storage)));
  return records.some((record) => needsFence(record) && hasHeir(record));
}
