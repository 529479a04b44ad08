import { type VoterState, largerPartition, type Network, type NodeId, nodesText } from "@quorate/contracts";
import type { QuorumState } from "./state.ts";

/** A network of a cluster address on which other hosts are better placed than this one, and those hosts. */
export type Apart = { network: Network; others: readonly NodeId[] };

/**
 * Finds a network of a cluster address on which more hosts reach each other than reach this one. The address can then
 * probably be served from that group, and not from here.
 */
export function apartFrom({ networks, durable }: QuorumState): Apart | null {
  for (const network of networks) {
    const others = network.addresses.length === 0 ? null : largerPartition(network, durable.node);
    if (others !== null) return { network, others };
  }
  return null;
}

export function notReached({ network, others }: Apart): VoterState["able"] {
  const { device, addresses } = network;
  const message = `On ${device}, the network of ${addresses.join(" and ")}, ${nodesText(others)} reach each other, but not this node.`;
  return { ok: false, code: "NOT_REACHED", message };
}
