/** The hosts of a cluster that runs: found from those that were named, or from this one. */
import { type NodeConfig, QuorateError } from "@quorate/contracts";
import {
  clusterOf,
  type HostFacts,
  hostOf,
  type Hosts,
  type LookOptions,
  type Member,
  type RunningCluster,
  sshNamesOf,
} from "@quorate/setup";
import { refusal } from "../finding-text.ts";
import { lookAt } from "./host-set.ts";
import { chooseSshNames } from "./ssh-names.ts";
import type { Connections, HostShell } from "./ssh.ts";

export interface Members {
  cluster: RunningCluster;
  /** All nodes of the list, each as it was found. */
  members: Member[];
  /** Of those that could be looked at, by host. */
  shells: ReadonlyMap<string, HostShell>;
  hosts: Hosts;
  look: LookOptions;
}

const HERE = "localhost";

/**
 * `isAlone`: of the others only what this host knows of them.
 *
 * Connects to the hosts that were named, learns from them who else is in the cluster, and connects to those as
 * `chooseSshNames` says. Throws QuorateError when none of the named ones is a node.
 */
export async function findMembers(
  connections: Connections,
  named: readonly string[],
  { isAlone = false } = {},
): Promise<Members> {
  const first = named.length === 0 ? [HERE] : named;
  const known = await Found.look(connections, first, { address: null, service: null, isQuick: true });
  const [problem] = known.problems.values();
  if (known.hosts.size === 0 && problem !== undefined) throw problem;
  const listed = clusterIn(known.hosts);
  // As whoever is known to be let in.
  const [, user = ""] = /^([^@]+@)/.exec(named[0] ?? "") ?? [];
  const { nodes, clusterIps, managedService } = listed.config;
  const namedAs = (id: number) => [...known.hosts].find(([, facts]) => facts.nodeEnv === id)?.[0];
  const others = isAlone ? [] : nodes.filter(({ id }) => namedAs(id) === undefined);
  const chosen = await chooseSshNames(connections, others, sshNamesOf(known.hosts), user);
  const nameOf = ({ id, addresses }: (typeof nodes)[number]) => {
    const host = namedAs(id) ?? chosen.get(id);
    return host === undefined || host === HERE ? `${user}${addresses[0]}` : host;
  };
  const look: LookOptions = {
    address: clusterIps[0]?.address ?? null,
    service: managedService.kind === "unit" ? managedService.unit : null,
  };
  const own = known.hosts.get(HERE)?.nodeEnv;
  const asked = isAlone ? nodes.filter(({ id }) => id === own) : nodes;
  const found = await Found.look(connections, asked.map(nameOf), look);
  const cluster = clusterIn(found.hosts.size === 0 ? known.hosts : found.hosts);
  const members = cluster.config.nodes.map((node): Member => {
    const host = hostOf(cluster, node, found.hosts) ?? nameOf(node);
    const facts = found.hosts.get(host) ?? null;
    const why = found.problems.get(host)?.message.replace(`${host}: `, "") ?? "it was not asked";
    return { node, host, facts, problem: facts === null ? why : null };
  });
  return { cluster, members, shells: found.shells, hosts: found.hosts, look };
}

/** The name by which this host reaches one node, without connecting to the others. */
export async function sshNameOf(connections: Connections, node: NodeConfig): Promise<string> {
  const { hosts } = await Found.look(connections, [HERE], { address: null, service: null, isQuick: true });
  const chosen = await chooseSshNames(connections, [node], sshNamesOf(hosts), "");
  return chosen.get(node.id) ?? node.addresses[0] ?? "";
}

function clusterIn(hosts: Hosts): RunningCluster {
  const cluster = clusterOf(hosts);
  if ("isFatal" in cluster) throw refusal([cluster]);
  return cluster;
}

/** Hosts as far as they could be reached and looked at, and why others could not. */
class Found {
  readonly shells = new Map<string, HostShell>();
  readonly hosts = new Map<string, HostFacts>();
  readonly problems = new Map<string, QuorateError>();

  static async look(
    connections: Connections,
    names: readonly string[],
    options: LookOptions,
  ): Promise<Found> {
    const found = new Found();
    const ends = await connections.reach(names, process.stdin.isTTY);
    await Promise.all(ends.map((end, index) => found.#add(names[index] ?? "", end, options)));
    return found;
  }

  async #add(name: string, end: HostShell | QuorateError, options: LookOptions): Promise<void> {
    try {
      if (end instanceof QuorateError) throw end;
      this.hosts.set(name, await lookAt(end, options));
      this.shells.set(name, end);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.problems.set(name, error);
    }
  }
}
