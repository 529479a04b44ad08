/**
 * Plans the recovery of a cluster that has permanently lost more than half of its hosts. No quorum is left to decide
 * this, so an operator does.
 *
 * The lost nodes stay in the node list without a vote, and the keys do not change. If they come back, even all at once,
 * they hear a master with a higher term before they may vote. They follow that master instead of forming a quorum of
 * their own.
 */
import { compareConfigRefs, type ConfigRef, type NodeConfig, type NodeId } from "@quorate/contracts";
import { clusterOf, hasLostKey, hostAt, newestKey, type RunningCluster } from "./members.ts";
import { withHostKey, withoutVotes } from "./node-list.ts";
import type { Finding, Hosts } from "./spec.ts";

export type RecoveryStep =
  | { kind: "stop"; host: string }
  /** The host discards its promises to the old cluster. */
  | { kind: "prepare"; host: string; node: NodeId; document: string }
  | { kind: "start"; host: string };

export interface Recovery {
  cluster: RunningCluster;
  /** The config revision that the cluster continues with. */
  ref: ConfigRef | null;
  /** A newer revision that only the lost hosts had, if one is known. */
  lost: ConfigRef | null;
  left: { host: string; node: NodeConfig }[];
  gone: NodeConfig[];
  /** The lost nodes whose hosts could not be inspected, and so may still be powered on. */
  unseen: NodeConfig[];
  /** The steps in batches. The steps of a batch run in parallel, and the batches run in order. */
  steps: RecoveryStep[][];
}

export function planRecovery(hosts: Hosts): Recovery | Finding {
  const cluster = clusterOf(hosts);
  if ("isFatal" in cluster) return cluster;
  const { nodes, clusterName } = cluster.config;
  const placed = nodes.map((node) => ({ node, host: hostAt(cluster, node, hosts) }));
  // A host that has lost its disk is reachable, but its node counts as lost.
  const isLeft = (host: string | null) => host !== null && hosts.get(host)?.memory.document !== null;
  const left = placed.flatMap(({ node, host }) => (host !== null && isLeft(host) ? [{ node, host }] : []));
  const gone = placed.flatMap(({ node, host }) => (isLeft(host) ? [] : [node]));
  const unseen = placed.flatMap(({ node, host }) => (host === null ? [node] : []));
  const voters = gone.filter(({ votes }) => votes > 0);
  const leading = left.find(({ host }) => (hosts.get(host)?.status?.leader ?? null) !== null);
  const keyless = left.filter(({ host, node }) => hasLostKey(node, hosts.get(host)));
  if (leading !== undefined && voters.length + keyless.length > 0) {
    const remedy =
      "Remove or replace the lost nodes: quorate node remove NODE, quorate node replace NODE HOST";
    const what = `has a master: ${clusterName} has a quorum, so there is nothing to recover`;
    return { code: "UNSAFE", host: leading.host, what, remedy, isFatal: true };
  }
  if (!left.some(({ node }) => node.prio > 0)) {
    const what = `None of the remaining hosts of ${clusterName} may become master: all have priority 0.`;
    const remedy =
      "Create a new cluster from them and others: quorate up. Or follow recover.md, A lost quorum.";
    return { code: "UNSAFE", host: null, what, remedy, isFatal: true };
  }
  const refs = left.flatMap(({ host }) => hosts.get(host)?.memory.ref ?? []);
  const heard = left.flatMap(({ host }) => hosts.get(host)?.status?.heard ?? []);
  const ref = refs.toSorted(compareConfigRefs).at(-1) ?? null;
  const newest = heard.toSorted(compareConfigRefs).at(-1) ?? null;
  const lost = newest !== null && ref !== null && compareConfigRefs(newest, ref) > 0 ? newest : null;
  return { cluster, ref, lost, left, gone, unseen, steps: stepsLeft(cluster, hosts, left, gone) };
}

function stepsLeft(
  cluster: RunningCluster,
  hosts: Hosts,
  left: Recovery["left"],
  gone: readonly NodeConfig[],
): RecoveryStep[][] {
  const keyless = left.filter(({ host, node }) => hasLostKey(node, hosts.get(host)));
  const document = keyless.reduce(
    // A host without its own key falls back to the common key.
    (text, { host, node }) => withHostKey(text, node.id, newestKey(node, hosts.get(host)) ?? null),
    withoutVotes(
      cluster,
      gone.map(({ id }) => id),
    ),
  );
  const isActive = (host: string) => hosts.get(host)?.units["quorate"]?.isActive === true;
  // Once no lost node has a vote, the new cluster has started, and no host may discard its promises again.
  const hasBegun = keyless.length === 0 && gone.every(({ votes }) => votes === 0);
  const old = hasBegun ? [] : left.filter(({ host }) => hosts.get(host)?.memory.document !== document);
  const stop = old.length === 0 ? [] : left.filter(({ host }) => isActive(host));
  const start = left.filter(({ host }) => !isActive(host) || stop.some((each) => each.host === host));
  return [
    stop.map(({ host }): RecoveryStep => ({ kind: "stop", host })),
    old.map(({ host, node }): RecoveryStep => ({ kind: "prepare", host, node: node.id, document })),
    start.map(({ host }): RecoveryStep => ({ kind: "start", host })),
  ].filter((steps) => steps.length > 0);
}
