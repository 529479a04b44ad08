/** The ports on which the nodes of a cluster reach each other. */
import type { ClusterConfig } from "@quorate/contracts";

export interface ClusterPorts {
  heartbeats: number;
  routes: number;
}

export const DEFAULT_CLUSTER_PORTS: ClusterPorts = { heartbeats: 5405, routes: 5407 };

/** Returns the ports of the first ring. A running node reports problems on the other rings itself. */
export function portsOf({ rings, routePort }: ClusterConfig): ClusterPorts {
  return { heartbeats: rings[0]?.mcastport ?? DEFAULT_CLUSTER_PORTS.heartbeats, routes: routePort };
}
