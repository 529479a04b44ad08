import type { NodeId, QuorumMessage, Reason } from "@quorate/contracts";
import { freshPeer } from "./election.ts";
import { mayPromise } from "./health.ts";
import { isQuorum } from "./quorum.ts";
import { electoratesOf, type QuorumState } from "./state.ts";

/** Of these a host says that it can write nothing down: it has no vote to give. */
const WITHOUT_A_VOTE: readonly string[] = ["DISK_REFUSED", "DISK_SLOW"];

const WITHOUT_A_DISK = [...WITHOUT_A_VOTE, "DISK_FULL"];
const UNHEALTHY = [...WITHOUT_A_DISK, "MEMORY_LOW", "CPU_SHORT"];

type Unhealthy = NonNullable<QuorumMessage["unwell"]>[number];

/** For who places machines. A host's last word counts, however old: one that is short of CPU time is often late. */
export function unhealthyHosts({ durable, peers, trouble, wonTerm }: QuorumState): Unhealthy[] {
  const unhealthy: Unhealthy[] = [];
  if (wonTerm !== durable.term) return unhealthy;
  for (const { node } of durable.view.members) {
    const code = (node === durable.node ? trouble : peers.get(node)?.ballot.able)?.code ?? "";
    if (UNHEALTHY.includes(code)) unhealthy.push({ node, writes: !WITHOUT_A_DISK.includes(code) });
  }
  return unhealthy;
}

function hasDiskTrouble(state: QuorumState, node: NodeId, nowUs: number): boolean {
  if (node === state.durable.node) return !mayPromise(state);
  const code = freshPeer(state, node, nowUs)?.ballot.able.code;
  return code !== undefined && WITHOUT_A_VOTE.includes(code);
}

/** Who is there and can write a vote down. */
function electors(state: QuorumState, nowUs: number): { id: NodeId; votes: number }[] {
  const isThere = (node: NodeId) => node === state.durable.node || freshPeer(state, node, nowUs) !== null;
  return state.durable.voters.nodes.filter(({ id }) => isThere(id) && !hasDiskTrouble(state, id, nowUs));
}

/** Whether those who can write are a quorum. Others go on following a master, and can elect none. */
export function isElectionPossible(state: QuorumState, nowUs: number): boolean {
  const able = electors(state, nowUs);
  return isQuorum(electoratesOf(state), (node) => able.some(({ id }) => id === node));
}

/** What it costs that hosts cannot write: how many of the others may still fail. Null: every host that is there can. */
export function costOfDisks(state: QuorumState, nowUs: number): Reason | null {
  const { voters } = state.durable;
  const refusing = voters.nodes.map(({ id }) => id).filter((id) => hasDiskTrouble(state, id, nowUs));
  if (refusing.length === 0) return null;
  // The heaviest go first: so many may fail whoever it is.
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
  const who = refusing.length === 1 ? `Node ${refusing[0]} has` : `Nodes ${refusing.join(" ")} have`;
  return {
    code: "VOTES_MISSING",
    message: `${who} no vote, because the disk cannot store it: ${cost} until that is repaired.`,
    facts: { nodes: refusing.join(" "), spare: Math.max(0, spare) },
  };
}
