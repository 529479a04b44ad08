import type { NodeId } from "@quorate/contracts";
import { hostAt, type RunningCluster } from "./members.ts";
import type { Finding, Hosts } from "./spec.ts";

/** The host on which configuration changes are run, and its view of the cluster. */
export interface Actor {
  host: string;
  /** Ids of the nodes in its view. */
  view: readonly NodeId[];
  /** Whether the host is master or follows one. Only then can the configuration be changed. */
  hasMaster: boolean;
}

/**
 * Prefers the master's host, then a host that follows a master, then any running host. Never picks the node that is
 * leaving.
 */
export function chooseActor(members: Hosts, leaving: NodeId | null): Actor | null {
  const candidates = [...members].flatMap(([host, { status, nodeEnv }]) =>
    status === null || nodeEnv === leaving
      ? []
      : [
          {
            host,
            view: status.members,
            rank: status.leader === null ? 0 : status.leader === status.node ? 2 : 1,
          },
        ],
  );
  const [actor] = candidates.toSorted((left, right) => right.rank - left.rank);
  return actor === undefined ? null : { host: actor.host, view: actor.view, hasMaster: actor.rank > 0 };
}

/** No host could be asked, so nothing is known about the quorum, and `quorate recover` must not be suggested. */
export function noActor(cluster: RunningCluster, hosts: Hosts, leaving: NodeId | null): Finding {
  const others = cluster.config.nodes.filter(({ id }) => id !== leaving);
  const unreached = others.filter((node) => hostAt(cluster, node, hosts) === null);
  const idle = others.filter((node) => !unreached.includes(node));
  const names = (nodes: typeof others) => nodes.map(({ id }) => `node ${id}`).join(", ");
  const causes = [
    ...(unreached.length === 0 ? [] : [`ssh does not reach ${names(unreached)}`]),
    ...(idle.length === 0 ? [] : [`the service quorate does not run or does not answer on ${names(idle)}`]),
  ];
  return {
    code: "NOT_QUORATE",
    host: null,
    what: `No host can make the change, because ${causes.join(", and ") || "no node would remain"}.`,
    remedy: "One of the nodes that stay must be running and reachable by ssh. See: quorate check",
    isFatal: true,
  };
}

export function noMaster({ config }: RunningCluster): Finding {
  return {
    code: "NOT_QUORATE",
    host: null,
    what: `None of the other reachable hosts of ${config.clusterName} has a master, so nothing can be changed.`,
    remedy: "`quorate check` says why. If more than half of the hosts are gone for good: quorate recover",
    isFatal: true,
  };
}
