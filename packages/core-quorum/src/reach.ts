import { type VoterState, betterPlaced, type Network, type NodeId } from "@quorate/contracts";
import type { QuorumState } from "./state.ts";

/** A network of a cluster address on which others are better placed than this node, and who they are. */
export type Apart = { network: Network; others: readonly NodeId[] };

/**
 * Whether more hosts reach each other on the network of a cluster address than reach this one: most likely the address
 * can be served there, and from here it can't.
 */
export function apartFrom({ networks, durable }: QuorumState): Apart | null {
  for (const network of networks) {
    const others = network.addresses.length === 0 ? null : betterPlaced(network, durable.node);
    if (others !== null) return { network, others };
  }
  return null;
}

export function notReached({ network, others }: Apart): VoterState["able"] {
  const { device, addresses } = network;
  const message = `On ${device}, the network of ${addresses.join(" and ")}, nodes ${others.join(" ")} reach each other, but not this node.`;
  return { ok: false, code: "NOT_REACHED", message };
}
