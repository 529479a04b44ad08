import { type ClusterConfig, COMMON_KEY, type NodeId, WITNESS_RING } from "@quorate/contracts";
import { type Timing, timingOf } from "./timing.ts";

/** The part of the cluster's configuration that membership needs. */
export interface MembershipConfig {
  readonly clusterName: string;
  readonly timing: Timing;
  /** Whether one datagram may have to serve all peers. Hosts with keys of their own use unicast anyway. */
  readonly isMulticast: boolean;
  /** Every other node of the node list, sorted by id. */
  readonly peers: readonly { readonly node: NodeId; readonly rings: readonly number[] }[];
  /** The peer that is the witness. Null if there is none. */
  readonly witness: NodeId | null;
  /** The networks on which to track which hosts reach each other, sorted by device. */
  readonly networks: readonly { readonly device: string; readonly addresses: readonly string[] }[];
}

/**
 * A peer is expected on every configured ring on which both ends have an address. A node that is not in its own node
 * list has no peers, unless it is the witness.
 */
export function membershipConfigOf(
  config: ClusterConfig,
  self: NodeId,
  bridges: readonly string[] = [],
): MembershipConfig {
  const own = config.nodes.find((node) => node.id === self);
  const isWitness = config.witness?.id === self;
  const witness = own === undefined || config.witness === undefined ? null : config.witness.id;
  const rings = config.rings.map((ring) => ring.ring);
  const hosts = config.nodes
    .filter((node) => (own !== undefined || isWitness) && node.id !== self)
    .map((node) => ({
      node: node.id,
      rings: isWitness
        ? [WITNESS_RING]
        : rings
            .filter((ring) => node.addresses[ring] !== undefined && own?.addresses[ring] !== undefined)
            .sort((left, right) => left - right),
    }));
  const peers = witness === null ? hosts : [...hosts, { node: witness, rings: [WITNESS_RING] }];
  return {
    clusterName: config.clusterName,
    timing: timingOf(config.tokenMs),
    isMulticast:
      config.transport === "udp" && config.nodes.some(({ keys }) => keys?.includes(COMMON_KEY) ?? true),
    peers: peers.toSorted((left, right) => left.node - right.node),
    witness,
    networks: networksOf(config, bridges),
  };
}

/** One network for each interface that has a cluster address, and one for each bridge of VMs. */
function networksOf({ clusterIps }: ClusterConfig, bridges: readonly string[]): MembershipConfig["networks"] {
  return [...new Set([...clusterIps.map(({ device }) => device), ...bridges])].sort().map((device) => ({
    device,
    addresses: clusterIps.filter((ip) => ip.device === device).map(({ address }) => address),
  }));
}
