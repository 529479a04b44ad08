import type { ClusterConfig, NodeId } from "@quorate/contracts";
import type { HostFacts } from "../inspect/facts.ts";

const ANY_ADDRESS = ["*", "0.0.0.0", "::"];

/**
 * Whether a node has several rings, but accepts the bus only on ring 0. A nats-server cannot change its listener while
 * it runs, so this lasts from the second ring's addition until a rolling restart.
 */
export function listensOnlyOnRing0(
  { nodes, routePort }: ClusterConfig,
  node: NodeId,
  facts: HostFacts,
): boolean {
  const rings = nodes.find(({ id }) => id === node)?.addresses.length ?? 0;
  const bus = facts.listeners.filter(({ protocol, port }) => protocol === "tcp" && port === routePort);
  return rings > 1 && bus.length > 0 && !bus.some(({ address }) => ANY_ADDRESS.includes(address));
}
