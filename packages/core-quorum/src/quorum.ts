import { type NodeId, quorumOf, type Voters } from "@quorate/contracts";

/**
 * The configurations whose quorum must be had: the stored one first, then those of a change in flight.
 * Any two strict majorities of one configuration share a voter; while a change is in flight both count.
 */
export type Electorates = readonly [Voters, ...Voters[]];

function votesOf(voters: Voters, has: (node: NodeId) => boolean): number {
  let votes = 0;
  for (const node of voters.nodes) if (has(node.id)) votes += node.votes;
  return votes;
}

/** Whether the nodes that `has` accepts are a quorum in every electorate. */
export function isQuorum(electorates: Electorates, has: (node: NodeId) => boolean): boolean {
  return electorates.every((voters) => votesOf(voters, has) >= quorumOf(voters.totalVotes));
}

/** Votes present, of how many, and how many are needed, in the stored configuration. */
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
 * The latest instant at which a quorum's values are all at least that: the weighted k-th largest, and the
 * smallest of these over the electorates. -Infinity when no quorum has a value.
 */
export function quorumValue(electorates: Electorates, valueOf: (node: NodeId) => number): number {
  let result = Number.POSITIVE_INFINITY;
  for (const voters of electorates) result = Math.min(result, reachedBy(voters, valueOf));
  return result;
}

/** Each value that is tried narrows the range of those still worth trying: that costs less than to sort them. */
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

/** The only other voter, where neither of the two is a quorum by itself; null in every other cluster. */
export function otherHostOf({ nodes, totalVotes }: Voters, own: NodeId): NodeId | null {
  const voting = nodes.filter(({ votes }) => votes > 0);
  const other = voting.find(({ id }) => id !== own);
  const isPair = voting.length === 2 && other !== undefined && voting.some(({ id }) => id === own);
  const needsBoth = voting.every(
    ({ votes, isWitness }) => votes < quorumOf(totalVotes) && isWitness !== true,
  );
  return isPair && needsBoth ? other.id : null;
}

/** The same where the vote of the other one of two hosts is not waited for; every other electorate stays as it is. */
export function withoutOther(electorates: Electorates, own: NodeId, other: NodeId): Electorates {
  const [first, ...rest] = electorates.map((voters): Voters => {
    if (otherHostOf(voters, own) !== other) return voters;
    const nodes = voters.nodes.map((node) => (node.id === other ? { ...node, votes: 0 } : node));
    return { ...voters, nodes, totalVotes: nodes.reduce((sum, { votes }) => sum + votes, 0) };
  });
  return first === undefined ? electorates : [first, ...rest];
}

/** Every node that any electorate names, sorted. */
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

/** Orders nodes as leaders: highest prio first, then lowest id. */
export function compareRank(left: { id: NodeId; prio: number }, right: { id: NodeId; prio: number }): number {
  return right.prio - left.prio || left.id - right.id;
}
