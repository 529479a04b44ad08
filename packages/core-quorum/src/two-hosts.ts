/**
 * Two hosts without a third vote. Neither can be elected without the other one's vote, so a master needs no acknowledgement
 * to go on; and whoever wants to decide alone has the other one proved off first (docs/adr/0042).
 *
 * `met` says: without this node's vote the other one decides nothing, for as long as this boot lasts. `off` says: whatever
 * boot of the other one was `met` is over. At no instant is one of them `off` about the other, and that one `met` or `off`.
 */
import {
  type VoterState,
  compareConfigRefs,
  compareViews,
  type NodeId,
  type OtherHost,
  type Reason,
  type ReportMessage,
} from "@quorate/contracts";
import { mayPromise } from "./health.ts";
import { otherHostOf } from "./quorum.ts";
import { promiseTiming, type QuorumState, remember, withoutRights } from "./state.ts";

/** For the ballot. Undefined: this cluster goes by no such rule. */
export function standingToOther({ durable, headStartUs }: QuorumState): OtherHost | undefined {
  if (headStartUs === null || otherHostOf(durable.voters, durable.node) === null) return undefined;
  return durable.other?.is ?? "unknown";
}

/** What follows from the other one's word. */
export function hearOther(state: QuorumState, voterState: VoterState, nowUs: number): Reason | null {
  const { durable } = state;
  const { node } = voterState;
  if (otherHostOf(durable.voters, durable.node) !== node || !mayPromise(state)) return null;
  if (durable.amnesic || state.leaving) return null;
  // What it said before it heard this process may be from before this node was proved off.
  const heard = voterState.echoes.find((echo) => echo.node === durable.node)?.received;
  if (heard?.bootId !== state.bootId || heard.atUs < state.startedAtUs) return null;
  const known = durable.other?.node === node ? durable.other.is : "unknown";
  if (known === "met") {
    // Whoever lost his state is silent first, for longer than any lease: he holds nothing any more, and has no vote.
    if (voterState.amnesic) return decideAlone(state, node, "has lost its stored votes");
    if (!voterState.leaving || voterState.other !== "unknown") return null;
    state.otherStoppedAtUs = nowUs;
    return decideAlone(state, node, "was stopped");
  }
  if (voterState.leaving || voterState.amnesic) return null;
  if (known === "off") return countAgain(state, voterState);
  if (voterState.other === undefined || voterState.other === "off" || knowsMore(state, voterState))
    return null;
  remember(state, { other: { node, is: "met" } });
  return null;
}

/** Whether it may have decided something that this node has not got yet. */
function knowsMore({ durable }: QuorumState, { term, stored, view }: VoterState): boolean {
  const order = compareConfigRefs(stored, durable.stored);
  const isForked = order === 0 && stored.digest !== durable.stored.digest;
  return term > durable.term || order > 0 || isForked || compareViews(view, durable.view) > 0;
}

/** Once it has all that was decided without it, nothing is decided without it any more. */
function countAgain(state: QuorumState, voterState: VoterState): Reason | null {
  const { durable } = state;
  const { node, term, follows, other } = voterState;
  const hasAll = compareConfigRefs(voterState.stored, durable.stored) === 0 && !knowsMore(state, voterState);
  if (term !== durable.term || follows !== durable.follows || !hasAll) return null;
  const isMet = other === "unknown" || other === "met";
  state.durable = isMet ? { ...durable, other: { node, is: "met" } } : withoutRights(durable);
  return {
    code: "BOTH_VOTES_COUNT",
    message: `Node ${node} is back and has the current configuration: its vote counts again.`,
    facts: { node },
  };
}

/** Who stops for good gives up what it could do alone, so that the other one need not cut its power. */
export function standBack(state: QuorumState, nowUs: number): void {
  const { durable, leaving, wonTerm } = state;
  if (!leaving || wonTerm !== null || durable.other?.is !== "met" || !mayPromise(state)) return;
  const other = state.peers.get(durable.other.node);
  const isThere = other !== undefined && nowUs - other.receivedAtUs < promiseTiming(state).tokenUs;
  if (!isThere || other.ballot.leaving) return;
  state.durable = withoutRights(durable);
}

function decideAlone(state: QuorumState, node: NodeId, why: string): Reason {
  remember(state, { other: { node, is: "off" } });
  state.proveOff = null;
  return {
    code: "DECIDES_ALONE",
    message: `Node ${node} ${why}. Until it is back, this node decides alone.`,
    facts: { node },
  };
}

/** The answer counts that was asked for after the last sign of life, and after this process began. */
export function takeProof(state: QuorumState, { provedOff }: ReportMessage): Reason | null {
  const { durable, proveOff } = state;
  if (provedOff === undefined || proveOff?.node !== provedOff.node || !mayPromise(state)) return null;
  if (durable.other?.is !== "met" || durable.other.node !== provedOff.node) return null;
  const heardAtUs = state.peers.get(provedOff.node)?.receivedAtUs ?? 0;
  if (provedOff.askedAtUs <= Math.max(heardAtUs, state.startedAtUs)) return null;
  return decideAlone(state, provedOff.node, "is off, as its power device reports");
}

/** Why one of two hosts cannot decide alone yet, as the end of a sentence on votes; empty in every other cluster. */
export function whyNotAlone({ durable, headStartUs, proveOff }: QuorumState): string {
  const other = otherHostOf(durable.voters, durable.node);
  if (headStartUs === null || other === null) return "";
  if (proveOff !== null) return ` First it must be certain that node ${other} is off.`;
  return durable.other === undefined
    ? ` This host waits for node ${other}: it has not been in contact with it since it booted.`
    : "";
}
