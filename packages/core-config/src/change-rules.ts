import {
  type ClusterConfig,
  isSameJson,
  type NodeConfig,
  type NodeId,
  type QuorumMessage,
} from "@quorate/contracts";
import type { UnreadRecords } from "./state.ts";

export interface Objection {
  readonly code: "CONFIG_INVALID" | "UNSAFE";
  readonly message: string;
  readonly hint: string;
}

const WIRE_HINT =
  "Nodes fetch a new configuration one after the other, over the same connection that this would change, and would lose " +
  "each other. Stop Quorate on every node and give every node the new file.";

function unsafe(message: string, hint: string): Objection {
  return { code: "UNSAFE", message, hint };
}

/**
 * Refuses changes to settings on which all nodes must agree at every instant, because heartbeats and the bus depend on
 * them.
 */
function wireObjection(before: ClusterConfig, after: ClusterConfig): Objection | null {
  if (before.clusterName !== after.clusterName) {
    return {
      code: "CONFIG_INVALID",
      message: `cluster_name would change from ${before.clusterName} to ${after.clusterName}.`,
      hint: "Keep the cluster's name: it separates the nodes' messages from those of other clusters.",
    };
  }
  if (before.transport !== after.transport) {
    return unsafe(`totem.transport would change from ${before.transport} to ${after.transport}.`, WIRE_HINT);
  }
  if (before.routePort !== after.routePort) {
    return unsafe(
      `The port of the connection between the nodes would change from ${before.routePort} to ${after.routePort}.`,
      WIRE_HINT,
    );
  }
  if (!keepsRing(before, after, 0))
    return unsafe("The multicast address or port of ring 0 would change.", WIRE_HINT);
  return null;
}

function keepsRing(before: ClusterConfig, after: ClusterConfig, ring: number): boolean {
  const [old, next] = [before.rings[ring], after.rings[ring]];
  return next?.mcastaddr === old?.mcastaddr && next?.mcastport === old?.mcastport;
}

/**
 * Refuses to remove or change a further ring while a member depends on it. The nodes take the change one after the
 * other, so only ring 0 is sure to connect them meanwhile.
 */
function ringObjection(
  before: ClusterConfig,
  after: ClusterConfig,
  quorum: QuorumMessage,
  joinedOnRing0: readonly NodeId[],
): Objection | null {
  const members = before.nodes.filter(({ id }) => quorum.view.members.some(({ node }) => node === id));
  const keepsAddress = ({ id, addresses }: NodeConfig, ring: number) =>
    addresses[ring] === undefined ||
    after.nodes.find((node) => node.id === id)?.addresses[ring] === addresses[ring];
  const lost = before.rings.find(
    ({ ring }) => !keepsRing(before, after, ring) || !members.every((node) => keepsAddress(node, ring)),
  );
  const dependent = members.find(({ id }) => id !== quorum.node && !joinedOnRing0.includes(id));
  if (lost === undefined || dependent === undefined) return null;
  return unsafe(
    `Ring ${lost.ring} would be removed or changed while ring 0 does not work between the master and node ${dependent.id}.`,
    "Repair ring 0 first. `quorate links` shows all links.",
  );
}

/**
 * Describes each change of voters, votes or token. These are the joint changes, which need the old and the new quorum.
 */
function jointChanges(before: ClusterConfig, after: ClusterConfig): string[] {
  const changes: string[] = [];
  for (const node of before.nodes) {
    const next = after.nodes.find((candidate) => candidate.id === node.id);
    if (next === undefined) changes.push(`node ${node.id} leaves`);
    else if (ownVotes(after, next) !== ownVotes(before, node))
      changes.push(`votes of node ${node.id} ${node.votes} to ${next.votes}`);
  }
  for (const node of after.nodes) {
    if (!before.nodes.some((candidate) => candidate.id === node.id)) changes.push(`node ${node.id} joins`);
  }
  // A change of expected_votes that accompanies a change of a node is part of that one change.
  if (changes.length === 0 && before.totalVotes !== after.totalVotes) {
    changes.push(`expected_votes ${before.totalVotes} to ${after.totalVotes}`);
  }
  if (before.tokenMs !== after.tokenMs) changes.push(`totem.token ${before.tokenMs} to ${after.tokenMs}`);
  return changes;
}

/**
 * A node's votes without the tie-breaking one, which is derived from the other nodes and is not a change of its own.
 */
function ownVotes({ tieBreaker }: ClusterConfig, { id, votes }: NodeConfig): number {
  return id === tieBreaker ? votes - 1 : votes;
}

function isOutAndFenced(node: number, quorum: QuorumMessage): boolean {
  const inView = quorum.view.members.some((member) => member.node === node);
  return !inView && quorum.fences.some((fence) => fence.node === node && fence.verdict === "yes");
}

/**
 * Refuses to switch VM management on while a host is away. That host has loaded no gates, so VMs from an earlier time of
 * management would run on there while the others start them. Without such VMs nothing is lost by waiting, because the
 * VM records are created only once every host has answered.
 */
function managementObjection(
  before: ClusterConfig,
  after: ClusterConfig,
  quorum: QuorumMessage,
): Objection | null {
  if (before.machines !== undefined || after.machines === undefined) return null;
  const absent = before.nodes.find(({ id }) => !quorum.view.members.some(({ node }) => node === id));
  if (absent === undefined) return null;
  return unsafe(
    `The section machines would be added while node ${absent.id} is away. Nothing would fence VMs that run there.`,
    `Bring node ${absent.id} back, then apply this again. If it is lost for good, switch it off and remove it first: ` +
      `quorate node remove ${absent.id}`,
  );
}

/** Why a running cluster must not change from `before` to `after`. Null when it may. */
export function objectionToChange(
  before: ClusterConfig,
  after: ClusterConfig,
  quorum: QuorumMessage,
  joinedOnRing0: readonly NodeId[],
): Objection | null {
  const wire = wireObjection(before, after);
  if (wire !== null) return wire;
  for (const entry of after.notHonoured) {
    if (entry.dangerous) {
      return {
        code: "CONFIG_INVALID",
        message: `line ${entry.line}, column ${entry.column}: ${entry.message}`,
        hint: entry.hint,
      };
    }
  }
  const changes = jointChanges(before, after);
  if (changes.length > 1) {
    return {
      code: "CONFIG_INVALID",
      message: `Nodes, votes and the token can only be changed one at a time. This changes ${changes.length}: ${changes.join(", ")}.`,
      hint: "Apply one of them, wait until `quorate status` shows it as committed, then apply the next.",
    };
  }
  for (const node of before.nodes) {
    const next = after.nodes.find((candidate) => candidate.id === node.id);
    if (next?.addresses[0] === node.addresses[0]) continue;
    if (isOutAndFenced(node.id, quorum)) continue;
    const what = next === undefined ? "leave the node list" : "get another address";
    return unsafe(
      `Node ${node.id} would ${what} while it is a member of the cluster, or before it is fenced.`,
      `Stop Quorate on node ${node.id} (or switch the host off), wait until \`quorate status\` shows it fenced, ` +
        "then apply this again.",
    );
  }
  return managementObjection(before, after, quorum) ?? ringObjection(before, after, quorum, joinedOnRing0);
}

/**
 * Whether the change must wait until the master has read the VM records. They were stored by a quorum of the old votes,
 * which need not share a host with one of the new votes.
 */
export function waitsForRecords(
  before: ClusterConfig,
  after: ClusterConfig,
  unread: UnreadRecords | null,
): boolean {
  if (unread === null) return false;
  const leaving = before.nodes.find(({ id }) => !after.nodes.some((node) => node.id === id));
  if (leaving !== undefined) return !unread.removable.includes(leaving.id);
  const votesOf = ({ nodes, totalVotes }: ClusterConfig) => [
    totalVotes,
    nodes.map(({ id, votes }) => [id, votes]),
  ];
  return !isSameJson(votesOf(before), votesOf(after));
}
