import { type NodeId, nodesText, type Problem, type QuorumMessage } from "@quorate/contracts";
import { freshPeer } from "./election.ts";
import { mayPromise } from "./health.ts";
import { isQuorum } from "./quorum.ts";
import { electoratesOf, type QuorumState } from "./state.ts";

/** A host that reports one of these codes cannot persist a vote, so it gives none. */
const WITHOUT_A_VOTE: readonly string[] = ["DISK_REFUSED", "DISK_SLOW"];

const WITHOUT_A_DISK = [...WITHOUT_A_VOTE, "DISK_FULL"];
const UNHEALTHY = [...WITHOUT_A_DISK, "MEMORY_LOW", "CPU_SHORT"];

type Unhealthy = NonNullable<QuorumMessage["unwell"]>[number];

/**
 * On the master, the unhealthy members, for VM placement. A host's last voter state counts however old it is, because a
 * host that is short of CPU is often late.
 */
export function unhealthyHosts({ durable, peers, hostProblem, wonTerm }: QuorumState): Unhealthy[] {
  const unhealthy: Unhealthy[] = [];
  if (wonTerm !== durable.term) return unhealthy;
  for (const { node } of durable.view.members) {
    const code = (node === durable.node ? hostProblem : peers.get(node)?.ballot.able)?.code ?? "";
    if (UNHEALTHY.includes(code)) unhealthy.push({ node, writes: !WITHOUT_A_DISK.includes(code) });
  }
  return unhealthy;
}

function hasDiskProblem(state: QuorumState, node: NodeId, nowUs: number): boolean {
  if (node === state.durable.node) return !mayPromise(state);
  const code = freshPeer(state, node, nowUs)?.ballot.able.code;
  return code !== undefined && WITHOUT_A_VOTE.includes(code);
}

/** The nodes that are present and can persist a vote. */
function electors(state: QuorumState, nowUs: number): { id: NodeId; votes: number }[] {
  const isThere = (node: NodeId) => node === state.durable.node || freshPeer(state, node, nowUs) !== null;
  return state.durable.voters.nodes.filter(({ id }) => isThere(id) && !hasDiskProblem(state, id, nowUs));
}

/** Whether the nodes that can persist a vote form a quorum. The others can follow a master but cannot elect one. */
export function isElectionPossible(state: QuorumState, nowUs: number): boolean {
  const writable = new Set(electors(state, nowUs).map(({ id }) => id));
  return isQuorum(electoratesOf(state), (node) => writable.has(node));
}

/** Reports the hosts that cannot write, and how many more hosts may fail. Null when every present host can write. */
export function missingVotesProblem(state: QuorumState, nowUs: number): Problem | null {
  const { voters } = state.durable;
  const refusing = voters.nodes.map(({ id }) => id).filter((id) => hasDiskProblem(state, id, nowUs));
  if (refusing.length === 0) return null;
  // The nodes with the most votes are removed first, so that the count holds for the worst case.
  const left = electors(state, nowUs).toSorted((one, other) => one.votes - other.votes);
  const isEnough = () => isQuorum(electoratesOf(state), (node) => left.some(({ id }) => id === node));
  let spare = -1;
  for (; isEnough(); spare += 1) left.pop();
  const cost =
    spare < 0
      ? "no other master could be elected"
      : spare === 0
        ? "no other host may fail"
        : `${spare} more host${spare === 1 ? "" : "s"} may fail`;
  const who = `N${nodesText(refusing).slice(1)} ${refusing.length === 1 ? "has" : "have"}`;
  return {
    code: "VOTES_MISSING",
    message: `${who} no vote, because the disk cannot store it: ${cost} until that is repaired.`,
    facts: { nodes: refusing.join(" "), spare: Math.max(0, spare) },
  };
}
