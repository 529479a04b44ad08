/**
 * Rules for two hosts without a third vote. Neither can be elected without the other's vote, so a master needs no
 * acknowledgement to continue. A host may decide alone only once the other is known to be off (docs/adr/0042).
 *
 * `met` means that the other host decides nothing without this node's vote for as long as this boot lasts. `off` means
 * that any boot of the other host that was `met` is over. At no instant is one host `off` about the other while that
 * one is `met` or `off`.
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
import { promiseTiming, type QuorumState, updateDurable, withoutTwoHostRights } from "./state.ts";

/** The `other` field of this node's voter state. Undefined when the two-host rules do not apply to this cluster. */
export function otherHostField({ durable, headStartUs }: QuorumState): OtherHost | undefined {
  if (headStartUs === null || otherHostOf(durable.voters, durable.node) === null) return undefined;
  return durable.other?.is ?? "unknown";
}

/** Updates `durable.other` from a voter state of the other host. */
export function hearOther(state: QuorumState, voterState: VoterState, nowUs: number): Reason | null {
  const { durable } = state;
  const { node } = voterState;
  if (otherHostOf(durable.voters, durable.node) !== node) return null;
  state.isOtherPoweredOff = false;
  if (!mayPromise(state)) return null;
  if (durable.amnesic || state.leaving) return null;
  // A voter state that does not echo this process may date from before this node was proved off.
  const heard = voterState.echoes.find((echo) => echo.node === durable.node)?.received;
  if (heard?.bootId !== state.bootId || heard.atUs < state.startedAtUs) return null;
  const known = durable.other?.node === node ? durable.other.is : "unknown";
  if (known === "met") {
    // An amnesic node has no vote. Its VMs' lease grace may have begun just now, like that of a stopped host.
    if (!voterState.amnesic && (!voterState.leaving || voterState.other !== "unknown")) return null;
    state.otherStoppedAtUs = nowUs;
    return decideAlone(state, node, voterState.amnesic ? "has lost its stored votes" : "was stopped");
  }
  if (voterState.leaving || voterState.amnesic) return null;
  if (known === "off") return countOtherAgain(state, voterState);
  if (voterState.other === undefined || voterState.other === "off" || knowsMore(state, voterState))
    return null;
  updateDurable(state, { other: { node, is: "met" } });
  return null;
}

/** Whether the other host may have decided something that this node does not have yet. */
function knowsMore({ durable }: QuorumState, { term, stored, view }: VoterState): boolean {
  const order = compareConfigRefs(stored, durable.stored);
  const isForked = order === 0 && stored.digest !== durable.stored.digest;
  return term > durable.term || order > 0 || isForked || compareViews(view, durable.view) > 0;
}

/** Stops deciding alone once the other host has everything that was decided without it. */
function countOtherAgain(state: QuorumState, voterState: VoterState): Reason | null {
  const { durable } = state;
  const { node, term, follows, other } = voterState;
  const hasAll = compareConfigRefs(voterState.stored, durable.stored) === 0 && !knowsMore(state, voterState);
  if (term !== durable.term || follows !== durable.follows || !hasAll) return null;
  const isMet = other === "unknown" || other === "met";
  state.durable = isMet ? { ...durable, other: { node, is: "met" } } : withoutTwoHostRights(durable);
  return {
    code: "BOTH_VOTES_COUNT",
    message: `Node ${node} is back and has the current configuration: its vote counts again.`,
    facts: { node },
  };
}

/**
 * A stopping host gives up its right to decide alone, so that the other host can continue without cutting its power.
 */
export function giveUpDecidingAlone(state: QuorumState, nowUs: number): void {
  const { durable, leaving, wonTerm } = state;
  if (!leaving || wonTerm !== null || durable.other?.is !== "met" || !mayPromise(state)) return;
  const other = state.peers.get(durable.other.node);
  const isThere = other !== undefined && nowUs - other.receivedAtUs < promiseTiming(state).tokenUs;
  if (!isThere || other.ballot.leaving) return;
  state.durable = withoutTwoHostRights(durable);
}

function decideAlone(state: QuorumState, node: NodeId, why: string): Reason {
  updateDurable(state, { other: { node, is: "off" } });
  state.proveOff = null;
  return {
    code: "DECIDES_ALONE",
    message: `Node ${node} ${why}. Until it is back, this node has a quorum on its own.`,
    facts: { node },
  };
}

/**
 * Accepts the power device's answer that the other host is off. The question must have been asked after that host's
 * last voter state, and after this process started.
 */
export function takeProof(state: QuorumState, { provedOff }: ReportMessage): Reason | null {
  const { durable, proveOff } = state;
  if (provedOff === undefined || proveOff?.node !== provedOff.node || !mayPromise(state)) return null;
  if (durable.other?.is !== "met" || durable.other.node !== provedOff.node) return null;
  const heardAtUs = state.peers.get(provedOff.node)?.receivedAtUs ?? 0;
  if (provedOff.askedAtUs <= Math.max(heardAtUs, state.startedAtUs)) return null;
  state.isOtherPoweredOff = true;
  return decideAlone(state, provedOff.node, "is off, as its power device reports");
}

/** Why one of two hosts cannot decide alone yet, to append to a message about votes. Empty in every other cluster. */
export function whyNotAlone({ durable, headStartUs, proveOff }: QuorumState): string {
  const other = otherHostOf(durable.voters, durable.node);
  if (headStartUs === null || other === null) return "";
  if (proveOff !== null) return ` First it must be certain that node ${other} is off.`;
  return durable.other === undefined
    ? ` This host waits for node ${other}: it has not been in contact with it since it booted.`
    : "";
}
