/**
 * Plans how a node joins a running cluster, leaves it, or replaces another node. The remaining steps are recomputed
 * from the hosts' facts after each step and each interruption, and no state is carried between inspections.
 *
 * A host is prepared before it is added to the node list, and listed before it starts, so the cluster never waits for a
 * host that is not ready. A leaving host is stopped and loses its keys before it is removed from the list, because
 * until then it can be found again.
 */
import { haveOwnKeys, type NodeConfig, type NodeId, heartbeatSendersOf } from "@quorate/contracts";
import { revisionDigest, readClusterConfig } from "@quorate/corosync-conf";
import { type Actor, chooseActor, noActor, noMaster } from "./actor.ts";
import { joinFindings, type Joining, type JoiningHost, leaveFindings } from "./change-findings.ts";
import {
  addressesFor,
  clusterOf,
  hasLostKey,
  hostAt,
  newestKey,
  nodeAt,
  type RunningCluster,
} from "./members.ts";
import { toleratesAnotherVote, clusterWith, withNode, withoutNode, withVote } from "./node-list.ts";
import type { HostFacts } from "./inspect/facts.ts";
import type { Finding, Hosts } from "./spec.ts";

export interface NodeChange {
  /** The host to add, or null if none joins. */
  join: JoiningHost | null;
  leave: NodeId | null;
}

export type ChangeStep =
  | { kind: "install"; host: string }
  /** The host generates its own key. */
  | { kind: "key"; host: string; node: NodeId }
  /** A host of the cluster accepts the new key of a node that has lost its old one. */
  | { kind: "accept"; host: string; node: NodeId; key: string }
  /** Installs the keys, the configuration and an initial state. */
  | { kind: "equip"; host: string; node: NodeId; document: string }
  /**
   * Like "equip", for a node that has lost its state. It may have voted, so it gets no initial state and starts
   * amnesic.
   */
  | { kind: "revive"; host: string; node: NodeId; document: string }
  /** Installs only the cluster's common keys, on a node that has different ones. */
  | { kind: "rekey"; host: string; node: NodeId }
  /**
   * Adds the node to the node list. It runs on a host of the cluster, provided that its configuration is still `base`.
   */
  | { kind: "list"; host: string; node: NodeId; base: string; document: string }
  /** Gives a vote to a node that has none yet, or lost it when the cluster was recovered without it. */
  | { kind: "vote"; host: string; node: NodeId; base: string; document: string }
  | { kind: "start"; host: string; node: NodeId }
  /** Waits until `host` sees the node in its view. */
  | { kind: "await"; host: string; node: NodeId }
  | { kind: "stop"; host: string; node: NodeId }
  | { kind: "clear"; host: string; node: NodeId }
  | { kind: "unlist"; host: string; node: NodeId; base: string; document: string };

export interface ChangePlan {
  /** Null if there is a fatal finding. */
  steps: ChangeStep[] | null;
  findings: Finding[];
  cluster: RunningCluster | null;
  /** The host that runs the configuration changes, and its view. */
  actor: Actor | null;
}

export function planChange(change: NodeChange, hosts: Hosts): ChangePlan {
  const { join, leave } = change;
  const newcomer = join === null ? undefined : hosts.get(join.name);
  // The joining host is excluded by boot id, because a returning host may also be listed under its address.
  const members = new Map([...hosts].filter(([, { bootId }]) => bootId !== newcomer?.bootId));
  const cluster = clusterOf(members);
  if ("isFatal" in cluster) return { steps: null, findings: [cluster], cluster: null, actor: null };
  const actor = chooseActor(members, leave);
  if (actor === null) return { steps: null, findings: [noActor(cluster, members, leave)], cluster, actor };
  const joining = join === null || newcomer === undefined ? null : { ...join, facts: newcomer };
  const listed = joining === null ? undefined : nodeAt(cluster, joining.facts);
  const found = cluster.config.nodes.find(({ id }) => id === leave);
  // A host that replaces itself gets its old entry back, and no node leaves.
  const leaving = found === listed ? undefined : found;
  const isAway = leaving !== undefined && !actor.view.includes(leaving.id);
  const findings = [
    ...(joining === null ? [] : joinFindings(cluster, joining, members)),
    ...(leaving === undefined
      ? []
      : leaveFindings(cluster, leaving, { actor, isReplaced: join !== null, hosts: members })),
  ];
  if (findings.some(({ isFatal }) => isFatal)) return { steps: null, findings, cluster, actor };
  const joinSteps = joining === null ? [] : stepsToJoin(cluster, actor, joining, { listed, members });
  const leaveSteps = leaving === undefined ? [] : stepsToLeave(cluster, actor, leaving, members);
  // A dead node is removed before the new one is added, because the remaining nodes might not be a quorum of the longer
  // list. It is removed only after the new host has the cluster's keys, because those show a repeated command that the
  // change has already begun.
  const prepared = joinSteps.findIndex(({ kind }) => kind === "list");
  const steps =
    isAway && listed === undefined
      ? [...joinSteps.slice(0, prepared), ...leaveSteps, ...joinSteps.slice(prepared)]
      : [...joinSteps, ...leaveSteps];
  // Only changes to the list need a master. A listed node can be started without one, and may be the vote that the
  // quorum lacks.
  const isStuck = !actor.hasMaster && steps.some(({ kind }) => kind === "list" || kind === "unlist");
  if (isStuck) return { steps: null, findings: [...findings, noMaster(cluster)], cluster, actor };
  return { steps, findings, cluster, actor };
}

function stepsToJoin(
  cluster: RunningCluster,
  actor: Actor,
  joining: Joining,
  { listed, members }: { listed: NodeConfig | undefined; members: Hosts },
): ChangeStep[] {
  const { name: host, facts } = joining;
  const { memory, nodeEnv, keys, clusterMark, units } = facts;
  const install: ChangeStep[] = facts.version === null ? [{ kind: "install", host }] : [];
  const base = revisionDigest(cluster.document.text);
  const hasKeys = keys !== null && keys === cluster.keys;
  const isFreshAs = (node: NodeId) =>
    hasKeys && memory.kind === "fresh" && memory.node === node && nodeEnv === node;
  if (listed === undefined) {
    const { nodes } = cluster.config;
    // The id of a former node is never reused, because its disk may turn up again.
    const known = [...members.values()].flatMap(({ nodeIds }) => nodeIds);
    const node = Math.max(...heartbeatSendersOf(cluster.config).map(({ id }) => id), ...known) + 1;
    const key = haveOwnKeys(nodes) ? (newestKey({ id: node }, facts) ?? null) : null;
    const newNode = {
      id: node,
      addresses: addressesFor(cluster, facts),
      name: nameFor(nodes, facts.hostName),
      prio: joining.prio ?? preparedPrio(cluster, node, facts) ?? lowestPrio(nodes),
      key,
    };
    // With one node, or two of four, an extra vote would cost the quorum until the new node runs.
    const hasVote = toleratesAnotherVote(cluster, actor.view);
    const document = withNode(cluster, newNode, hasVote);
    return [
      ...install,
      ...(key === null && haveOwnKeys(nodes) ? [{ kind: "key", host, node } as const] : []),
      ...(isFreshAs(node) ? [] : [{ kind: "equip", host, node, document } as const]),
      { kind: "list", host: actor.host, node, base, document },
      { kind: "start", host, node },
      { kind: "await", host: actor.host, node },
      ...(hasVote ? [] : [voteFor(clusterWith(cluster, document), actor.host, node)]),
    ];
  }
  const node = listed.id;
  const isMember = memory.kind === "used" && clusterMark === cluster.mark;
  const isRevived =
    hasKeys &&
    memory.kind === "fresh" &&
    memory.node === null &&
    memory.document !== null &&
    nodeEnv === node;
  const isRunning = units["quorate"]?.isActive === true && units["quorate"].isEnabled;
  return [
    ...install,
    ...keySteps(listed, joining, actor),
    ...(isMember || isFreshAs(node) || isRevived
      ? []
      : [{ kind: "revive", host, node, document: cluster.document.text } as const]),
    ...(isMember && !hasKeys ? [{ kind: "rekey", host, node } as const] : []),
    ...(isRunning ? [] : [{ kind: "start", host, node } as const]),
    ...(isRunning && actor.view.includes(node) ? [] : [{ kind: "await", host: actor.host, node } as const]),
    ...(listed.votes > 0 ? [] : [voteFor(cluster, actor.host, node)]),
  ];
}

function voteFor(cluster: RunningCluster, host: string, node: NodeId): ChangeStep {
  const base = revisionDigest(cluster.document.text);
  return { kind: "vote", host, node, base, document: withVote(cluster, node) };
}

/** A node that lost its key with its disk must have a new one accepted before it starts. */
function keySteps(listed: NodeConfig, joining: Joining, actor: Actor): ChangeStep[] {
  const { name: host, facts } = joining;
  const node = listed.id;
  if (!hasLostKey(listed, facts)) return [];
  const key = newestKey(listed, facts);
  return [
    ...(key === undefined ? [{ kind: "key", host, node } as const] : []),
    { kind: "accept", host: actor.host, node, key: key ?? "" },
  ];
}

function nameFor(nodes: readonly NodeConfig[], hostName: string): string | null {
  const isTaken = nodes.some(({ name }) => name === hostName);
  return /^[\w.-]+$/.test(hostName) && !isTaken ? hostName : null;
}

/**
 * Returns the priority that an earlier attempt gave the host. It may have been inherited from a node that is no longer
 * listed.
 */
function preparedPrio(
  { resolveName }: RunningCluster,
  id: NodeId,
  { memory }: HostFacts,
): number | undefined {
  if (memory.kind !== "fresh" || memory.node !== id || memory.document === null) return undefined;
  const read = readClusterConfig(memory.document, "running.conf", { resolveName });
  return read.ok ? read.config.nodes.find((node) => node.id === id)?.prio : undefined;
}

function lowestPrio(nodes: readonly NodeConfig[]): number {
  const leading = nodes.flatMap(({ prio }) => (prio > 0 ? [prio] : []));
  return Math.max(1, Math.min(101, ...leading) - 1);
}

function stepsToLeave(
  cluster: RunningCluster,
  actor: Actor,
  leaving: NodeConfig,
  members: Hosts,
): ChangeStep[] {
  const { id: node } = leaving;
  const host = hostAt(cluster, leaving, members);
  const facts = host === null ? undefined : members.get(host);
  const unit = facts?.units["quorate"];
  const isStopped = unit?.isActive !== true && unit?.isEnabled !== true;
  const isCleared = facts?.memory.kind === "none" && facts.keys === null;
  const base = revisionDigest(cluster.document.text);
  return [
    ...(host === null || isStopped ? [] : [{ kind: "stop", host, node } as const]),
    ...(host === null || isCleared ? [] : [{ kind: "clear", host, node } as const]),
    { kind: "unlist", host: actor.host, node, base, document: withoutNode(cluster, node) },
  ];
}
