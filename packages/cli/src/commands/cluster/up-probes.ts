/** The hosts of `quorate up` probe each other, to find blocked ports and to measure the delays that determine the token. */
import {
  type Cluster,
  type ClusterSpec,
  describeRings,
  type Finding,
  type Hosts,
  type HostSet,
  linkFindings,
  portsOf,
  suggestedToken,
} from "@quorate/provision";

export interface Probes {
  closed: Finding[];
  /** Null unless the cluster is new and has several hosts. */
  tokenMs: number | null;
  worstMs: number | null;
}

export async function probeHosts(
  spec: ClusterSpec,
  cluster: Cluster,
  hosts: Hosts,
  set: HostSet,
): Promise<Probes> {
  const { config, members, hasBegun } = cluster;
  const forVms = await set.probeVmPorts(members, config, hosts);
  // The token follows ring 0 alone, so that a slow second network does not delay every failover.
  const probed = hasBegun || hosts.size === 1 ? null : await set.probe(members, portsOf(config), hosts);
  const further = spec.rings === null ? [] : await probeNewRings(cluster, hosts, set);
  return {
    closed: [...linkFindings(probed ?? [], portsOf(config)), ...further, ...forVms],
    ...(probed === null ? { tokenMs: null, worstMs: null } : suggestedToken(probed, [...hosts.values()])),
  };
}

/** Probes each ring beyond ring 0 that gains a host. */
async function probeNewRings(cluster: Cluster, hosts: Hosts, set: HostSet): Promise<Finding[]> {
  const { config, hasBegun, replaces } = cluster;
  const inUse = hasBegun ? (replaces?.config ?? config).nodes.flatMap(({ addresses }) => addresses) : [];
  const findings: Finding[] = [];
  for (const { ring, endpoints } of describeRings(cluster, hosts).slice(1)) {
    if (endpoints.length < 2 || endpoints.every(({ address }) => inUse.includes(address))) continue;
    const ports = portsOf(config, ring);
    findings.push(...linkFindings(await set.probe(endpoints, ports, hosts), ports, ring));
  }
  return findings;
}
