/** Discovers the hosts of a running cluster, starting from the named hosts or from this one. */
import { type NodeConfig, QuorateError } from "@quorate/contracts";
import { clusterOf, hostOf, type Member, type RunningCluster } from "../plan/members.ts";
import type { HostFacts } from "../plan/inspect/facts.ts";
import type { Hosts } from "../plan/spec.ts";
import type { InspectionOptions } from "../plan/inspect/script.ts";
import { sshNamesOf } from "../plan/ssh-names.ts";
import { refusalError } from "../plan/finding-text.ts";
import { inspectHost } from "./host-set.ts";
import { chooseSshNames } from "./ssh-names.ts";
import type { Connections, HostShell } from "./ssh.ts";

export interface Members {
  cluster: RunningCluster;
  /** All nodes of the node list, each with the result of its inspection. */
  members: Member[];
  /** The shells of the hosts that could be inspected, by host name. */
  shells: ReadonlyMap<string, HostShell>;
  hosts: Hosts;
  inspectOptions: InspectionOptions;
}

const LOCAL_HOST = "localhost";

/**
 * Connects to the named hosts, reads the node list from them, and connects to the other nodes by the names that
 * `chooseSshNames` picks. With `isAlone` only this host is contacted. With `namesOwnHost`, its name is picked like
 * the others', and is not simply its address. `mayAsk` lets ssh prompt for the hosts that were not named. Throws QuorateError if none of the named hosts is
 * a node.
 */
export async function findMembers(
  connections: Connections,
  named: readonly string[],
  { isAlone = false, retestsHook = false, namesOwnHost = false, mayAsk = process.stdin.isTTY } = {},
): Promise<Members> {
  const first = named.length === 0 ? [LOCAL_HOST] : named;
  const known = await InspectedHosts.inspect(connections, first, {
    address: null,
    service: null,
    isQuick: true,
  });
  const [problem] = known.problems.values();
  if (known.hosts.size === 0 && problem !== undefined) throw problem;
  const listed = clusterIn(known.hosts);
  // The other hosts are reached as the same user as the first, whose login is known to work.
  const [, user = ""] = /^([^@]+@)/.exec(named[0] ?? "") ?? [];
  const { nodes, clusterIps, managedService } = listed.config;
  const namedAs = (id: number) => [...known.hosts].find(([, facts]) => facts.nodeEnv === id)?.[0];
  const typedAs = (id: number) => (namesOwnHost && namedAs(id) === LOCAL_HOST ? undefined : namedAs(id));
  const others = isAlone ? [] : nodes.filter(({ id }) => typedAs(id) === undefined);
  const chosen = await chooseSshNames(connections, others, sshNamesOf(known.hosts), user);
  const nameOf = ({ id, addresses }: (typeof nodes)[number]) => {
    const host = typedAs(id) ?? chosen.get(id);
    return host === undefined || host === LOCAL_HOST ? `${user}${addresses[0]}` : host;
  };
  const inspectOptions: InspectionOptions = {
    address: clusterIps[0]?.address ?? null,
    service: managedService.kind === "unit" ? managedService.unit : null,
  };
  const own = known.hosts.get(LOCAL_HOST)?.nodeEnv;
  const asked = isAlone ? nodes.filter(({ id }) => id === own) : nodes;
  const found = await InspectedHosts.inspect(
    connections,
    asked.map(nameOf),
    {
      ...inspectOptions,
      retestsHook,
    },
    mayAsk,
  );
  const cluster = clusterIn(found.hosts.size === 0 ? known.hosts : found.hosts);
  const members = cluster.config.nodes.map((node): Member => {
    const host = hostOf(cluster, node, found.hosts) ?? nameOf(node);
    const facts = found.hosts.get(host) ?? null;
    const why = found.problems.get(host)?.message.replace(`${host}: `, "") ?? "it was not asked";
    return { node, host, facts, problem: facts === null ? why : null };
  });
  return { cluster, members, shells: found.shells, hosts: found.hosts, inspectOptions };
}

/** Returns the ssh name by which this host reaches one node, without connecting to the other nodes. */
export async function sshNameOf(connections: Connections, node: NodeConfig): Promise<string> {
  const { hosts } = await InspectedHosts.inspect(connections, [LOCAL_HOST], {
    address: null,
    service: null,
    isQuick: true,
  });
  const chosen = await chooseSshNames(connections, [node], sshNamesOf(hosts), "");
  return chosen.get(node.id) ?? node.addresses[0] ?? "";
}

function clusterIn(hosts: Hosts): RunningCluster {
  const cluster = clusterOf(hosts);
  if ("isFatal" in cluster) throw refusalError([cluster]);
  return cluster;
}

/** The hosts that could be reached and inspected, and the errors of those that could not. */
class InspectedHosts {
  readonly shells = new Map<string, HostShell>();
  readonly hosts = new Map<string, HostFacts>();
  readonly problems = new Map<string, QuorateError>();

  static async inspect(
    connections: Connections,
    names: readonly string[],
    options: InspectionOptions,
    mayAsk = process.stdin.isTTY,
  ): Promise<InspectedHosts> {
    const found = new InspectedHosts();
    const ends = await connections.reach(names, mayAsk);
    await Promise.all(ends.map((end, index) => found.#add(names[index] ?? "", end, options)));
    return found;
  }

  async #add(name: string, end: HostShell | QuorateError, options: InspectionOptions): Promise<void> {
    try {
      if (end instanceof QuorateError) throw end;
      this.hosts.set(name, await inspectHost(end, options));
      this.shells.set(name, end);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.problems.set(name, error);
    }
  }
}
