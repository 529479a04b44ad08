/** The ports on which the nodes of a cluster reach each other. */
import { type ClusterConfig, MIGRATION_PORTS, REPLICATION_PORTS } from "@quorate/contracts";
import type { HostFacts } from "./inspect/facts.ts";
import { hasLibvirt } from "./vm-management.ts";

export interface ClusterPorts {
  heartbeats: number;
  routes: number;
}

export const DEFAULT_CLUSTER_PORTS: ClusterPorts = { heartbeats: 5405, routes: 5407 };

export function portsOf({ rings, routePort }: ClusterConfig, ring = 0): ClusterPorts {
  return { heartbeats: rings[ring]?.mcastport ?? DEFAULT_CLUSTER_PORTS.heartbeats, routes: routePort };
}

/** corosync's eight links take the ports from 5405 on. */
const PORT_STEP = 10;

/** Returns the ports for a new cluster. Where corosync runs, or would after a boot, they are the next free ones. */
export function freePorts(hosts: readonly HostFacts[]): ClusterPorts {
  if (!hosts.some(({ units: { corosync } }) => corosync?.isActive === true || corosync?.isEnabled === true))
    return DEFAULT_CLUSTER_PORTS;
  const taken = new Set(hosts.flatMap(({ listeners }) => listeners.map(({ port }) => port)));
  let { heartbeats, routes } = DEFAULT_CLUSTER_PORTS;
  do [heartbeats, routes] = [heartbeats + PORT_STEP, routes + PORT_STEP];
  while (taken.has(heartbeats) || taken.has(routes));
  return { heartbeats, routes };
}

export interface PortRange {
  purpose: string;
  first: number;
  last: number;
}

/** Returns the TCP ports that this host needs for VMs. Enterprise Linux has no DRBD 8.4. */
export function vmPortsOf(facts: HostFacts): PortRange[] {
  if (!hasLibvirt(facts)) return [];
  const migration = { purpose: "live migration", ...MIGRATION_PORTS };
  return facts.system.family === "el"
    ? [migration]
    : [migration, { purpose: "replicated disks", ...REPLICATION_PORTS }];
}
