import { type VoterState, calmUsOf, type Reason } from "@quorate/contracts";
import { leaseTiming, listedNodes, promiseTiming, type QuorumState } from "./state.ts";
import { type Timing, timingOf } from "./timing.ts";

/** So long after the last loss ballots go on at the double pace, in tokens. */
const RESTLESS_TOKENS = 3;

/** A ballot is missed when the next has not come so long after it, in tokens: T/20 after its time. */
const MISSED_TOKENS = 0.3;

/**
 * How often unchanged ballots go out: every T/4 while all is settled and everybody present is heard in time and
 * says that he hears us; else every T/10. docs/adr/0010 and 0022 have the inequalities. Nothing of safety rests on
 * it: leases count from the echoed ballot, promises from its receipt, however rare they are. While a change of the
 * token is in flight the pace is that of the shortest, as the leases are: `renewalTiming`.
 */
export function paceUs(state: QuorumState, nowUs: number): number {
  const { heartbeatUs, tokenUs } = renewalTiming(state);
  if (isUrgent(state, nowUs)) return heartbeatUs / URGENT_PARTS;
  if (missesSomebody(state, nowUs)) state.restlessUntilUs = nowUs + RESTLESS_TOKENS * tokenUs;
  const calm = nowUs >= state.restlessUntilUs && isSettled(state, nowUs);
  return calm ? calmUsOf(tokenUs) : heartbeatUs;
}

/** What a take-over waits for is said again every T/40 for a heartbeat, so that a lost datagram does not cost one. */
const URGENT_PARTS = 4;

const URGENT: readonly string[] = ["RELEASED", "STANDING", "VOTED"];

export function noteUrgency(state: QuorumState, reasons: readonly Reason[], nowUs: number): void {
  if (!reasons.some(({ code }) => URGENT.includes(code))) return;
  state.urgentUntilUs = nowUs + promiseTiming(state).heartbeatUs;
}

/** A request for votes, a release, and a vote for somebody who has not won yet, while they are new. */
function isUrgent(state: QuorumState, nowUs: number): boolean {
  return nowUs < state.urgentUntilUs && state.wonTerm === null && !isSettled(state, nowUs);
}

/** Whether there is a master, this node or one that it hears, and nothing is under way. */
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

/** The newest ballot's lease lasts as leases did when it was built: what follows it must not take longer than that. */
function renewalTiming(state: QuorumState): Timing {
  const timing = leaseTiming(state);
  return timing.tokenUs <= state.lastVoterStateTokenUs
    ? timing
    : timingOf(state.lastVoterStateTokenUs / 1000);
}

/** For how long a ballot may stay the newest before the next one is missed. */
export function missedAfterUs(state: QuorumState): number {
  return MISSED_TOKENS * renewalTiming(state).tokenUs;
}

/**
 * Whether a ballot of somebody present is overdue, or what he says to have heard of us is: a loss in either
 * direction. Whoever has been silent for a token is gone, and nobody waits for him.
 */
function missesSomebody(state: QuorumState, nowUs: number): boolean {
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
 * Whether news of somebody are worth an answer at once that has none itself: of one who stands or leads, and of one who has
 * not heard us since he was started, for their leases. Everybody else hears us with our next ballot. Were all answered, a
 * hand-over in a cluster of three would be 25 ballots.
 */
export function isAnswerDue(state: QuorumState, voterState: VoterState): boolean {
  if (!voterState.changed) return false;
  if (voterState.follows === voterState.node && voterState.released?.term !== voterState.term) return true;
  return voterState.echoes.some(({ node, received }) => node === state.durable.node && received === null);
}

/**
 * A follower lets its own unchanged ballot go with its master's, unless one has just gone: the master's lease is then
 * renewed at once, and one wake does for two. Never the other way round, or two would chase each other. What "just" is
 * the faster pace of the two says, for his token may be shorter than ours: `sinceLastUs` is the time since his last
 * ballot, which after a silence says nothing of his pace.
 */
export function ridesWithMaster(
  state: QuorumState,
  master: VoterState,
  sinceLastUs: number,
  nowUs: number,
): boolean {
  if (!master.master || master.node !== state.durable.follows || state.wonTerm !== null) return false;
  return nowUs - state.lastVoterStateUs >= Math.min(sinceLastUs, paceUs(state, nowUs)) / 4;
}

/** A follower's own clock is a little slower than its master's, so that the master's ballot comes first. */
export function nextVoterStateAtUs(state: QuorumState, nowUs: number): number {
  const { heartbeatUs } = renewalTiming(state);
  const pace = paceUs(state, nowUs);
  const follower = state.wonTerm === null && pace > heartbeatUs;
  return state.lastVoterStateUs + pace + (follower ? heartbeatUs / 4 : 0);
}
