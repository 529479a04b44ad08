import { type NodeId, quorumOf, type Voters } from "@quorate/contracts";

/**
 * The sets of voters in each of which a quorum is needed: that of the stored configuration first, then the earlier ones
 * of a joint change. Two strict majorities are sure to share a voter only within one set, so old and new sets both
 * count during a change.
 */
export type Electorates = readonly [Voters, ...Voters[]];

function votesOf(voters: Voters, has: (node: NodeId) => boolean): number {
  let votes = 0;
  for (const node of voters.nodes) if (has(node.id)) votes += node.votes;
  return votes;
}

/** Whether the nodes for which `has` is true form a quorum in every electorate. */
export function isQuorum(electorates: Electorates, has: (node: NodeId) => boolean): boolean {
  return electorates.every((voters) => votesOf(voters, has) >= quorumOf(voters.totalVotes));
}

/** Counts the votes present, the total and the quorum in the first electorate, that of the stored configuration. */
export function countVotes(
  electorates: Electorates,
  has: (node: NodeId) => boolean,
): { present: number; total: number; quorum: number } {
  const [voters] = electorates;
  return {
    present: votesOf(voters, has),
    total: voters.totalVotes,
    quorum: quorumOf(voters.totalVotes),
  };
}

/**
 * The largest value that a quorum of voters has reached or exceeded in every electorate, weighted by votes. The result
 * is -Infinity when no quorum has a value.
 */
export function quorumValue(electorates: Electorates, valueOf: (node: NodeId) => number): number {
  let result = Number.POSITIVE_INFINITY;
  for (const voters of electorates) result = Math.min(result, reachedBy(voters, valueOf));
  return result;
}

/** `quorumValue` for one electorate. Each value tried narrows the range that remains, which is cheaper than sorting. */
function reachedBy({ nodes, totalVotes }: Voters, valueOf: (node: NodeId) => number): number {
  const entries = nodes.map(({ id, votes }) => ({ value: valueOf(id), votes }));
  let reached = Number.NEGATIVE_INFINITY;
  let missed: number | null = null;
  for (const { value } of entries) {
    if (value <= reached || (missed !== null && value >= missed)) continue;
    let votes = 0;
    for (const other of entries) if (other.value >= value) votes += other.votes;
    if (votes >= quorumOf(totalVotes)) reached = value;
    else missed = value;
  }
  return reached;
}

/** The other voter of a two-host cluster in which neither host is a quorum alone. Null in every other cluster. */
export function otherHostOf({ nodes, totalVotes }: Voters, own: NodeId): NodeId | null {
  const voting = nodes.filter(({ votes }) => votes > 0);
  const other = voting.find(({ id }) => id !== own);
  const isPair = voting.length === 2 && other !== undefined && voting.some(({ id }) => id === own);
  const needsBoth = voting.every(
    ({ votes, isWitness }) => votes < quorumOf(totalVotes) && isWitness !== true,
  );
  return isPair && needsBoth ? other.id : null;
}

/**
 * Takes away the votes of `other` in each electorate that consists of `own` and `other`. Other electorates are
 * unchanged.
 */
export function withoutOther(electorates: Electorates, own: NodeId, other: NodeId): Electorates {
  const [first, ...rest] = electorates.map((voters): Voters => {
    if (otherHostOf(voters, own) !== other) return voters;
    const nodes = voters.nodes.map((node) => (node.id === other ? { ...node, votes: 0 } : node));
    return { ...voters, nodes, totalVotes: nodes.reduce((sum, { votes }) => sum + votes, 0) };
  });
  return first === undefined ? electorates : [first, ...rest];
}

/** The ids of all nodes in any electorate, sorted. */
export function electorateNodes(electorates: Electorates): readonly NodeId[] {
  const ids = electorates.flatMap(({ nodes }) => nodes.map(({ id }) => id));
  return [...new Set(ids)].sort((left, right) => left - right);
}

export function sameElectorate(left: Voters, right: Voters): boolean {
  return (
    left.tokenMs === right.tokenMs &&
    left.totalVotes === right.totalVotes &&
    left.nodes.length === right.nodes.length &&
    left.nodes.every((node, index) => {
      const other = right.nodes[index];
      return other !== undefined && other.id === node.id && other.votes === node.votes;
    })
  );
}

/** Orders nodes by their claim to be master: highest priority first, then lowest id. */
export function compareRank(left: { id: NodeId; prio: number }, right: { id: NodeId; prio: number }): number {
  return right.prio - left.prio || left.id - right.id;
}
