/** Edits the configuration to add or remove a node. All of this package's changes to votes are made here. */
import { type ClusterConfig, type NodeId, quorumOf, votersOf } from "@quorate/contracts";
import {
  addNode,
  changeExpectedVotes,
  type ConfDocument,
  type NewNode,
  parseDocument,
  printDocument,
  readClusterConfig,
  refusalError,
  removeNode,
  setConfigVersion,
  setHostKeys,
  setNodeVotes,
} from "@quorate/corosync-conf";
import type { RunningCluster } from "./members.ts";

function votesOf(config: ClusterConfig): number {
  return votersOf(config).nodes.reduce((sum, { votes }) => sum + votes, 0);
}

/** Validates the edited configuration and returns its text. Throws QuorateError CONFIG_INVALID if it is invalid. */
function checked({ resolveName, config }: RunningCluster, document: ConfDocument): string {
  // The version is raised as the commit will raise it, so that a node that starts with this text has nothing to fetch.
  const text = printDocument(setConfigVersion(document, config.configVersion + 1));
  const read = readClusterConfig(text, "the changed configuration", { resolveName });
  if (read.ok) return text;
  throw refusalError(read);
}

/** Returns whether the nodes in the view remain a quorum when a node that is not running yet gets a vote. */
export function toleratesAnotherVote({ config }: RunningCluster, view: readonly NodeId[]): boolean {
  const voters = votersOf(config).nodes;
  const present = voters.reduce((sum, { id, votes }) => sum + (view.includes(id) ? votes : 0), 0);
  return present >= quorumOf(Math.max(config.totalVotes, votesOf(config) + 1));
}

export function withNode(cluster: RunningCluster, node: NewNode, hasVote: boolean): string {
  const added = addNode(cluster.document, node);
  if (!hasVote) return checked(cluster, setNodeVotes(added, node.id, 0));
  const votes = votesOf(cluster.config) + 1;
  // `expected_votes` only grows if it has no spare votes reserved for future nodes.
  return checked(
    cluster,
    changeExpectedVotes(added, (expected) => Math.max(expected, votes)),
  );
}

export function withoutNode(cluster: RunningCluster, id: NodeId): string {
  const votes = cluster.config.nodes.find((node) => node.id === id)?.votes ?? 0;
  const removed = removeNode(cluster.document, id);
  return checked(
    cluster,
    changeExpectedVotes(removed, (expected) => Math.max(1, expected - votes)),
  );
}

/** Sets the votes of these nodes to zero. They stay in the node list. */
export function withoutVotes(cluster: RunningCluster, ids: readonly NodeId[]): string {
  const { document, config } = cluster;
  const voting = config.nodes.filter(({ id, votes }) => ids.includes(id) && votes > 0);
  if (voting.length === 0) return printDocument(document);
  const votes = voting.reduce((sum, node) => sum + node.votes, 0);
  const edited = voting.reduce((text, { id }) => setNodeVotes(text, id, 0), document);
  return checked(
    cluster,
    changeExpectedVotes(edited, (expected) => Math.max(1, expected - votes)),
  );
}

/** Sets the node's host key in a configuration text. Null selects the common key. */
export function withHostKey(text: string, id: NodeId, key: string | null): string {
  const parsed = parseDocument(text, "the changed configuration");
  return parsed.ok ? printDocument(setHostKeys(parsed.document, id, key === null ? null : [key])) : text;
}

/** Returns the cluster as it will be once this text is committed. */
export function clusterWith(cluster: RunningCluster, text: string): RunningCluster {
  const read = readClusterConfig(text, "the changed configuration", { resolveName: cluster.resolveName });
  if (!read.ok) throw refusalError(read);
  return { ...cluster, document: read.document, config: read.config };
}

/** Gives one vote to a listed node that has none. */
export function withVote(cluster: RunningCluster, id: NodeId): string {
  const votes = votesOf(cluster.config) + 1;
  return checked(
    cluster,
    changeExpectedVotes(setNodeVotes(cluster.document, id, 1), (expected) => Math.max(expected, votes)),
  );
}
