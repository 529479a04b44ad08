import { type ReceivedReason, type VoterState, idleHeartbeatUsOf } from "@quorate/contracts";
import { leaseTiming, listedNodes, promiseTiming, type QuorumState } from "./state.ts";
import { type Timing, timingOf } from "./timing.ts";

/** For this many tokens after the last loss, voter states are sent every T/10. */
const FAST_PACE_TOKENS = 3;

/** A voter state counts as missed this many tokens after the previous one, which is T/20 after it was due. */
const MISSED_TOKENS = 0.3;

/**
 * The interval between unchanged voter states: T/4 while the cluster is settled and every present peer is heard on time
 * and echoes this node, otherwise T/10. docs/adr/0010 has the margins. Safety does not depend on it,
 * because leases count from the echoed voter state and promises from its receipt. While the token is being changed, the
 * interval follows the shortest token, as the leases do (`renewalTiming`).
 */
export function paceUs(state: QuorumState, nowUs: number): number {
  const { heartbeatUs, tokenUs } = renewalTiming(state);
  if (isUrgent(state, nowUs)) return heartbeatUs / URGENT_PARTS;
  if (isPeerOverdue(state, nowUs)) state.fastPaceUntilUs = nowUs + FAST_PACE_TOKENS * tokenUs;
  const calm = nowUs >= state.fastPaceUntilUs && isSettled(state, nowUs);
  return calm ? idleHeartbeatUsOf(tokenUs) : heartbeatUs;
}

/**
 * Messages that a takeover waits for are repeated every T/40 for one heartbeat interval, so that a lost datagram does
 * not delay it by a whole interval.
 */
const URGENT_PARTS = 4;

const URGENT: readonly string[] = ["RELEASED", "STANDING", "VOTED"];

export function noteUrgency(state: QuorumState, reasons: readonly ReceivedReason[], nowUs: number): void {
  if (!reasons.some(({ code }) => URGENT.includes(code))) return;
  state.urgentUntilUs = nowUs + promiseTiming(state).heartbeatUs;
}

/** Whether this node has just requested votes, released its term or voted, and no master is established yet. */
function isUrgent(state: QuorumState, nowUs: number): boolean {
  return nowUs < state.urgentUntilUs && state.wonTerm === null && !isSettled(state, nowUs);
}

/** Whether this node is master or hears its master, and takes part in no election. */
function isSettled(state: QuorumState, nowUs: number): boolean {
  const { follows, node, term } = state.durable;
  if (follows === null || state.preVote !== null || state.candidacy !== null) return false;
  if (follows === node)
    return state.wonTerm === term && (state.closing !== null || nowUs < state.masterLeaseEndUs);
  const master = state.peers.get(follows);
  return (
    master !== undefined && master.ballot.master && nowUs - master.receivedAtUs < promiseTiming(state).tokenUs
  );
}

/**
 * The timing for the shorter of the current token and the one under which the last voter state was sent. The lease from
 * that voter state was derived from the token of its time, and must be renewed before it ends.
 */
function renewalTiming(state: QuorumState): Timing {
  const timing = leaseTiming(state);
  return timing.tokenUs <= state.lastVoterStateTokenUs
    ? timing
    : timingOf(state.lastVoterStateTokenUs / 1000);
}

/** How long after a voter state the next one counts as missed. */
export function missedAfterUs(state: QuorumState): number {
  return MISSED_TOKENS * renewalTiming(state).tokenUs;
}

/**
 * Whether a present peer's voter state, or its echo of this node's, is overdue, which indicates loss in either
 * direction. A peer that has been silent for a token counts as gone and is ignored.
 */
function isPeerOverdue(state: QuorumState, nowUs: number): boolean {
  const { tokenUs } = promiseTiming(state);
  const afterUs = missedAfterUs(state);
  for (const node of listedNodes(state)) {
    const peer = state.peers.get(node);
    if (peer === undefined || peer.ballot.leaving || nowUs - peer.receivedAtUs >= tokenUs) continue;
    if (nowUs > peer.receivedAtUs + afterUs) return true;
    const heard = peer.ballot.echoes.find((echo) => echo.node === state.durable.node)?.received ?? null;
    if (heard === null || heard.bootId !== state.bootId) return true;
    if (peer.receivedAtUs > heard.atUs + afterUs) return true;
  }
  return false;
}

/**
 * Whether a changed voter state needs an immediate answer even if this node's own is unchanged. Only a candidate, a
 * master, or a peer that has not heard this node since it started gets one, because their leases depend on it. Other
 * peers wait for the next regular voter state. Answering every change would cost 25 voter states for a handover among
 * three nodes.
 */
export function isAnswerDue(state: QuorumState, voterState: VoterState): boolean {
  if (!voterState.changed) return false;
  if (voterState.follows === voterState.node && voterState.released?.term !== voterState.term) return true;
  return voterState.echoes.some(({ node, received }) => node === state.durable.node && received === null);
}

/**
 * Whether a follower sends its unchanged voter state on receiving its master's. It does unless it has just sent one, so
 * that the master's lease is renewed at once and one wake-up serves both. A master never does the same, or the two
 * would answer each other forever.
 *
 * "Just" is a quarter of the shorter of the two nodes' intervals, because the master's token may be shorter.
 * `sinceLastUs`, the time since the master's previous voter state, estimates its interval but is too long after a
 * silence.
 */
export function shouldSendWithMaster(
  state: QuorumState,
  master: VoterState,
  sinceLastUs: number,
  nowUs: number,
): boolean {
  if (!master.master || master.node !== state.durable.follows || state.wonTerm !== null) return false;
  return nowUs - state.lastVoterStateUs >= Math.min(sinceLastUs, paceUs(state, nowUs)) / 4;
}

/**
 * When the next unchanged voter state is due. At rest a follower waits slightly longer, so that its master's arrives
 * first.
 */
export function nextVoterStateAtUs(state: QuorumState, nowUs: number): number {
  const { heartbeatUs } = renewalTiming(state);
  const pace = paceUs(state, nowUs);
  const follower = state.wonTerm === null && pace > heartbeatUs;
  return state.lastVoterStateUs + pace + (follower ? heartbeatUs / 4 : 0);
}
