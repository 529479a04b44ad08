import { compareConfigRefs, type Reason } from "@quorate/contracts";
import { mayVote, ownEligibility } from "./election.ts";
import { mayPromise } from "./health.ts";
import { compareRank, otherHostOf } from "./quorum.ts";
import { promiseTiming, type QuorumState, votersEntry } from "./state.ts";

/** Tokens of silence before power may be cut, so that a restarting switch port or a busy host does not cause it. */
const POWER_CUT_TOKENS = 3;

type ProofWait = NonNullable<QuorumState["proveOff"]>;

/** Decides whether the other of two hosts must be proved off, and whether its power may be cut for that. */
export function considerProof(state: QuorumState, nowUs: number, drainedUs: number): Reason | null {
  const before = state.proveOff;
  const silentUs = silenceOfOther(state, nowUs, drainedUs);
  const { other } = state.durable;
  const { tokenUs } = promiseTiming(state);
  if (other === undefined || silentUs === null || silentUs < tokenUs * state.timeoutMultiplier) {
    state.proveOff = null;
    return null;
  }
  // A host that stalled itself restarts the wait, because the other host may have been sending all the time.
  const wasAwake = before !== null && nowUs - before.checkedAtUs < tokenUs;
  const wait = wasAwake ? afterReturn(state, before) : { sinceUs: nowUs };
  const timeoutUs = (POWER_CUT_TOKENS - 1) * tokenUs * state.timeoutMultiplier + holdBackUs(state);
  const cut = nowUs - wait.sinceUs >= timeoutUs && ownEligibility(state, nowUs).ok;
  state.proveOff = { ...wait, node: other.node, cut, checkedAtUs: nowUs };
  if (!cut || before?.cut === true) return null;
  const seconds = (silentUs / 1_000_000).toFixed(1);
  return {
    code: "POWER_CUT_ORDERED",
    message: `Node ${other.node} has been silent for ${seconds} s. It is being switched off, so that this host can continue alone.`,
    facts: { node: other.node, silentUs },
  };
}

/**
 * Restarts the wait when the other host joins again, because after a boot it sends no voter state for a token. This
 * happens once, or a hung host whose heartbeats come and go would never be switched off.
 */
function afterReturn({ peerStates }: QuorumState, wait: ProofWait): ProofWait {
  const membership = peerStates.get(wait.node);
  if (wait.cut || wait.hasReturned === true || membership?.state !== "joined") return wait;
  return membership.sinceUs > wait.sinceUs
    ? { ...wait, sinceUs: membership.sinceUs, hasReturned: true }
    : wait;
}

/**
 * How long the other host has been silent, as far as input has been read. Null when it need not or must not be proved
 * off.
 */
function silenceOfOther(state: QuorumState, nowUs: number, drainedUs: number): number | null {
  const { durable, headStartUs, peers, peerStates } = state;
  const { other, node, voters, jointWith } = durable;
  if (headStartUs === null || other?.is !== "met" || state.disarmed || state.leaving) return null;
  if (!mayVote(state, nowUs) || !mayPromise(state) || votersEntry(voters, node)?.prio === 0) return null;
  if (![voters, ...jointWith].some((each) => otherHostOf(each, node) === other.node)) return null;
  const membership = peerStates.get(other.node);
  const heardAtUs = peers.get(other.node)?.receivedAtUs ?? state.startedAtUs;
  const sinceUs = membership?.state === "one-way" ? Math.min(heardAtUs, membership.sinceUs) : heardAtUs;
  return Math.min(drainedUs, state.peersStampUs) - sinceUs;
}

/**
 * The extra wait before cutting power. Both hosts may be alive and try to switch each other off, so the second in rank
 * waits until the first has acted or must be dead. The first waits even longer if its revision is not known to be
 * committed, because the other host may then have different ranks. An ineligible host never cuts power
 * (`considerProof`), so either the other host does or neither.
 */
function holdBackUs({ durable, committed, headStartUs }: QuorumState): number {
  const headStart = headStartUs ?? 0;
  if (durable.voters.nodes.toSorted(compareRank)[0]?.id !== durable.node) return headStart;
  const isAgreed = committed !== null && compareConfigRefs(committed, durable.stored) === 0;
  return isAgreed ? 0 : 2 * headStart;
}
