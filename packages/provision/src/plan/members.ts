/** A running cluster, as derived from the facts of its hosts. */
import { type ClusterConfig, COMMON_KEY, compareConfigRefs, type NodeConfig } from "@quorate/contracts";
import { isInNetwork } from "@quorate/contracts/addresses";
import {
  type ConfDocument,
  formatDiagnostic,
  hostsResolver,
  readClusterConfig,
} from "@quorate/corosync-conf";
import type { HostFacts } from "./inspect/facts.ts";
import { attachmentOf, interfaceWith, networkOf, ownAddresses } from "./network.ts";
import type { Finding, Hosts } from "./spec.ts";

export interface RunningCluster {
  /** The configuration of a host that has a master, or else the newest one. */
  document: ConfDocument;
  config: ClusterConfig;
  /** Resolves the names in the node list as that host does. */
  resolveName: (name: string) => string | undefined;
  /** The cluster's identifying digest. A host with a different one belongs to another cluster. */
  mark: string | null;
  /** The digest of the cluster's current keys. */
  keys: string | null;
}

/**
 * Returns the cluster of these hosts, preferring the state of a host that has a master. Returns a finding if none of
 * them is a node with a readable configuration.
 */
export function clusterOf(hosts: Hosts): RunningCluster | Finding {
  const used = [...hosts].filter(([, { memory }]) => memory.kind === "used" && memory.document !== null);
  const follows = ({ status }: HostFacts) => Number((status?.leader ?? null) !== null);
  const [best] = used.toSorted(
    ([, left], [, right]) => follows(right) - follows(left) || compareRevisions(right, left),
  );
  const names = [...hosts.keys()].join(" and ");
  if (best === undefined) {
    return {
      code: "STATE_MISSING",
      host: null,
      what: `${names}: this is not a node of a cluster.`,
      remedy:
        "Run this command on a host of the cluster, or name one. For a new cluster: quorate up HOST1 HOST2 HOST3",
      isFatal: true,
    };
  }
  const [host, facts] = best;
  const resolveName = hostsResolver(facts.hostsFile);
  const read = readClusterConfig(facts.memory.document ?? "", "running.conf", { resolveName });
  if (read.ok)
    return {
      document: read.document,
      config: read.config,
      resolveName,
      mark: facts.clusterMark,
      keys: facts.keys,
    };
  return {
    code: "CONFIG_INVALID",
    host,
    what: `has a configuration that this version cannot read: ${read.diagnostics.map(formatDiagnostic).join("; ")}`,
    remedy: "Use the version of Quorate that the hosts have.",
    isFatal: true,
  };
}

function compareRevisions({ memory: one }: HostFacts, { memory: other }: HostFacts): number {
  if (one.ref === null || other.ref === null) return Number(one.ref !== null) - Number(other.ref !== null);
  return compareConfigRefs(one.ref, other.ref);
}

/** A node from the node list, and the facts of its host. */
export interface Member {
  node: NodeConfig;
  /** The host's name for the user. */
  host: string;
  /** Null if the host could not be inspected. */
  facts: HostFacts | null;
  /** Why there are no facts. */
  problem: string | null;
}

/** Returns the newest key that the host has generated for this node id. */
export function newestKey({ id }: Pick<NodeConfig, "id">, facts: HostFacts | undefined): string | undefined {
  return facts?.hostKeys.findLast(({ node }) => node === id)?.key;
}

/**
 * Returns true if the host has none of the keys that the node list names for it, so that the other nodes reject its
 * messages.
 */
export function hasLostKey({ id, keys = [COMMON_KEY] }: NodeConfig, facts: HostFacts | undefined): boolean {
  const held = facts?.hostKeys.flatMap(({ node, key }) => (node === id ? [key] : [])) ?? [];
  return !keys.some((key) => key === COMMON_KEY || held.includes(key));
}

/** Finds the node's host by cluster and node id, because an address may have moved to another host. */
export function hostOf(cluster: RunningCluster, node: NodeConfig, hosts: Hosts): string | null {
  const own = [...hosts].find(([, facts]) => facts.clusterMark === cluster.mark && facts.nodeEnv === node.id);
  const [host] = own ?? [];
  return host ?? null;
}

/** The node whose address this host has. */
export function nodeAt({ config }: RunningCluster, facts: HostFacts): NodeConfig | undefined {
  const own = facts.interfaces.flatMap(({ addresses }) => addresses.map(({ address }) => address));
  return config.nodes.find(({ addresses }) => addresses.some((address) => own.includes(address)));
}

/**
 * Returns the host's address on each ring: the one in the same network as the other nodes. The list ends at the first
 * ring that the host is not on, because a node's rings have no gaps.
 */
export function addressesFor({ config }: RunningCluster, facts: HostFacts): string[] {
  const addresses: string[] = [];
  for (const { ring } of config.rings) {
    const others = config.nodes.flatMap((node) => node.addresses[ring] ?? []);
    const own =
      ring === 0
        ? attachmentOf(facts, others[0] ?? "")
        : ownAddresses(facts, config)
            .filter(({ address, kind }) => kind === "static" && !addresses.includes(address))
            .find((each) => others.some((other) => isInNetwork(other, networkOf(each))));
    if (own === null || own === undefined) break;
    addresses.push(own.address);
  }
  return addresses;
}

/** Returns the hosts whose node runs and has its address on this ring. */
export function runningOn(
  ring: number,
  cluster: RunningCluster,
  hosts: Hosts,
): { host: string; address: string }[] {
  return cluster.config.nodes.flatMap((node) => {
    const [host, address] = [hostOf(cluster, node, hosts), node.addresses[ring]];
    const facts = hosts.get(host ?? "");
    if (host === null || address === undefined || facts === undefined || facts.status === null) return [];
    return interfaceWith(facts, address) === undefined ? [] : [{ host, address }];
  });
}

/** Like `hostOf`, but falls back to the address, which also finds a host that has lost its state. */
export function hostAt(cluster: RunningCluster, node: NodeConfig, hosts: Hosts): string | null {
  const [host] = [...hosts].find(([, facts]) => nodeAt(cluster, facts) === node) ?? [];
  return hostOf(cluster, node, hosts) ?? host ?? null;
}
