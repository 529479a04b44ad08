import {
  type VoterState,
  compareConfigRefs,
  issuedBy,
  type Issuer,
  type NodeId,
  type Reason,
  type ReportMessage,
} from "@quorate/contracts";
import {
  abandon,
  isOfTheNetwork,
  isConfigStoreBehind,
  isSharedInability,
  ownAbility,
  tryWin,
} from "./election.ts";
import { mayPromise } from "./health.ts";
import { isActuatorSilent } from "./inbox.ts";
import { leaseFromPredecessorUs } from "./lease.ts";
import { compareRank, isQuorum } from "./quorum.ts";
import { apartFrom } from "./reach.ts";
import { raisedAboveMaster } from "./register.ts";
import { isElectionPossible } from "./spare-hosts.ts";
import { leaseElectoratesOf, promiseTiming, type QuorumState, remember, votersEntry } from "./state.ts";

/**
 * Hosts may share what fails them, a storage above all, and find out one after the other. A master that can't write still
 * serves: it waits until it is known who could be elected.
 */
const SHARED_TROUBLE_US = 3_000_000;
/** How long a restarted master listens. Nothing is sent meanwhile, so waiting costs no safety. */
const RESUME_HEARTBEATS = 5;
/** A master that cannot hold the address at all may, after this long, hand over to those that were tried before. */
const TRY_AGAIN_US = 30_000_000;
/** Where the network is why, sooner to one that has been able for so many tokens: its cable is in again. */
const STEADY_TOKENS = 5;
/** A master that could serve for so long without a break may hand over to anybody again. */
const FORGIVE_US = 60_000_000;
/** A node that gave the mastership away does not stand again before another won or this many tokens passed. */
const RELEASE_WAIT_TOKENS = 2;

/** Ends this node's mastership or candidacy of its term for good. */
function endMastership(state: QuorumState): void {
  remember(state, { overTerm: state.durable.term, successor: null });
  state.wonTerm = null;
  state.candidacy = null;
  state.closing = null;
  state.masterLeaseEndUs = 0;
  state.receivedBy = new Map();
  state.committed = null;
  state.fencing = new Map();
}

/** What the clock ends: a lapsed lease, a resumption that found nothing, an order to shut that ran out. */
export function expireMastership(state: QuorumState, nowUs: number): Reason[] {
  const { durable } = state;
  const timing = promiseTiming(state);
  if (state.resuming) {
    const leaseUs = leaseFromPredecessorUs(state);
    const voices = isQuorum(
      leaseElectoratesOf(state),
      (node) => node === durable.node || state.receivedBy.has(node),
    );
    if (voices && leaseUs + timing.tokenUs > nowUs) {
      state.resuming = false;
      // The lease is the predecessor's; whether it still runs is for the next acknowledgements to say.
      state.candidacy = { term: durable.term, sinceUs: nowUs };
      const resumed: Reason[] = [
        {
          code: "RESUMED",
          message: `This node is still master of term ${durable.term}: its quorum-evaluator was restarted before the lease expired.`,
          facts: { term: durable.term },
        },
      ];
      return [...resumed, ...tryWin(state, nowUs, true)];
    }
    if (nowUs < state.startedAtUs + RESUME_HEARTBEATS * timing.heartbeatUs) return [];
    state.resuming = false;
    endMastership(state);
    return [
      {
        code: "MASTERSHIP_OVER",
        message: `This node is no longer master of term ${durable.term}: its quorum-evaluator was restarted too late to keep the lease.`,
        facts: { term: durable.term },
      },
    ];
  }
  if (state.wonTerm === null) return [];
  if (state.closing !== null) {
    if (nowUs < state.selfPromiseUntilUs) return [];
    return [
      release(state, nowUs, "The kernel did not confirm that the gate is closed, but its lease has expired."),
    ];
  }
  const lifting = state.wonTerm !== durable.term;
  const graceUs = lifting ? 0 : timing.tokenUs;
  if (state.masterLeaseEndUs === 0 || nowUs < state.masterLeaseEndUs + graceUs) return [];
  const { term } = durable;
  endMastership(state);
  return [
    {
      code: "MASTERSHIP_OVER",
      message: `The master lease of term ${term} expired and was not renewed.`,
      facts: { term },
    },
  ];
}

/** A newer master shows that this node's own lapsed mastership, or its candidacy, is over. */
export function yieldTo(state: QuorumState, voterState: VoterState, nowUs: number): Reason[] {
  const { durable } = state;
  if (!voterState.master || voterState.term < durable.term || voterState.node === durable.node) return [];
  if (state.wonTerm !== null && voterState.term > durable.term && nowUs >= state.selfPromiseUntilUs) {
    const { term } = durable;
    endMastership(state);
    return [
      {
        code: "MASTERSHIP_OVER",
        message: `Node ${voterState.node} is master of term ${voterState.term}; term ${term} is over.`,
        facts: { term, master: voterState.node },
      },
    ];
  }
  if (state.candidacy !== null && state.wonTerm === null) return [abandon(state, nowUs)];
  return [];
}

/** A master that hears a higher term from a joined node lifts its own above it; its followers may follow at once. */
export function liftTerm(state: QuorumState, voterState: VoterState, nowUs: number): Reason | null {
  if (voterState.amnesic || state.peerStates.get(voterState.node)?.state !== "joined") return null;
  return liftAbove(
    state,
    voterState.term,
    `Node ${voterState.node} is already in term ${voterState.term}`,
    voterState.node,
    nowUs,
  );
}

/**
 * What the actuator knows outlives a state folder that was lost or made anew. It refuses what is granted under an older
 * term, and rightly: that may be a late word of the master of then.
 */
export function outgrowActuator(state: QuorumState, nowUs: number): Reason | null {
  const term = state.report?.term ?? 0;
  const { node } = state.durable;
  return liftAbove(state, term, `The failover-actuator of this node already knows term ${term}`, node, nowUs);
}

function liftAbove(
  state: QuorumState,
  known: number,
  why: string,
  node: NodeId,
  nowUs: number,
): Reason | null {
  const { durable } = state;
  if (state.wonTerm === null || state.closing !== null || !mayPromise(state)) return null;
  if (known <= durable.term || nowUs >= state.masterLeaseEndUs) return null;
  const term = known + 1;
  remember(state, { term, follows: durable.node });
  state.candidacy = { term, sinceUs: nowUs };
  return {
    code: "TERM_LIFTED",
    message: `${why}, so this master goes on in term ${term}.`,
    facts: { node, term },
  };
}

/** Whether `node` could take over now: present, able, allowed to lead, its configuration current. */
export function canTakeOver(state: QuorumState, node: NodeId, nowUs: number): boolean {
  const entry = votersEntry(state.durable.voters, node);
  const peer = state.peers.get(node);
  if (entry === undefined || entry.prio === 0 || peer === undefined || node === state.durable.node)
    return false;
  const { ballot: voterState, receivedAtUs } = peer;
  return (
    isElectionPossible(state, nowUs) &&
    nowUs - receivedAtUs <= promiseTiming(state).heartbeatUs * 5 &&
    state.peerStates.get(node)?.state === "joined" &&
    voterState.able.ok &&
    !voterState.amnesic &&
    !voterState.leaving &&
    !voterState.out &&
    voterState.term === state.durable.term &&
    voterState.follows === state.durable.node &&
    // The same document under an earlier term is not current: a voter that has the newer one would refuse it. What
    // this node alone had and lost, nobody can have.
    (isConfigStoreBehind(state) ||
      (compareConfigRefs(voterState.stored, state.durable.stored) === 0 &&
        voterState.stored.digest === state.durable.stored.digest))
  );
}

function bestSuccessor(state: QuorumState, nowUs: number, accept: (node: NodeId) => boolean): NodeId | null {
  const candidates = state.durable.voters.nodes.filter(
    (node) => accept(node.id) && canTakeOver(state, node.id, nowUs),
  );
  return candidates.toSorted(compareRank)[0]?.id ?? null;
}

/** Starts a hand-over: the actuator is told to shut the gate; the lease is not renewed any more. */
export function startClosing(state: QuorumState, successor: NodeId | null, reason: Reason): void {
  remember(state, { generation: state.durable.generation + 1 });
  state.closing = { successor, reason };
  state.masterLeaseEndUs = 0;
}

/** The actuator read the shut gate back from the kernel: now, and not before, the term may be released. */
export function takeCloseConfirmation(
  state: QuorumState,
  report: ReportMessage,
  nowUs: number,
): Reason | null {
  const { closing, durable, wonTerm } = state;
  const confirmed = report.shutConfirmed;
  if (closing === null || wonTerm === null || confirmed === null) return null;
  if (confirmed.term !== wonTerm || confirmed.generation !== durable.generation) return null;
  return release(state, nowUs, "The kernel confirmed that the gate is closed.");
}

function release(state: QuorumState, nowUs: number, how: string): Reason {
  const { term } = state.durable;
  const successor = state.closing?.successor ?? null;
  endMastership(state);
  remember(state, { successor });
  state.selfPromiseUntilUs = nowUs;
  state.standNotBeforeUs = nowUs + RELEASE_WAIT_TOKENS * promiseTiming(state).tokenUs;
  return {
    code: "RELEASED",
    message: `This node gave up the role of master of term ${term}${successor === null ? "" : ` to node ${successor}`}. ${how}`,
    facts: { term, successor },
  };
}

/** Hand-overs that nobody asked for by name: a raised prio, or this node's inability. */
export function considerHandOver(state: QuorumState, nowUs: number, drainedUs: number): Reason | null {
  const { durable } = state;
  if (state.wonTerm !== durable.term || state.closing !== null || state.disarmed) return null;
  if (nowUs >= state.masterLeaseEndUs) return null;
  const raised = raisedAboveMaster(state);
  if (raised !== null && canTakeOver(state, raised, nowUs)) {
    const reason: Reason = {
      code: "PRIO_RAISED",
      message: `Node ${raised} was given a higher priority than this master.`,
      facts: { node: raised },
    };
    startClosing(state, raised, reason);
    return reason;
  }
  const ability = ownAbility(state, nowUs);
  if (ability.ok) {
    state.ableSinceUs ??= nowUs;
    if (state.handedTo.size > 0 && nowUs - state.ableSinceUs >= FORGIVE_US) state.handedTo = new Set();
    return null;
  }
  state.ableSinceUs = null;
  if (ability.code === "NO_ACTUATOR" && !isActuatorSilent(state, drainedUs)) return null;
  if (state.trouble !== null && nowUs - state.troubleSinceUs < SHARED_TROUBLE_US) return null;
  if (ability.code === "SERVICE_SLOW" && isGivenTime(state, nowUs)) return null;
  // A broken service is as broken elsewhere; a missing carrier or actuator is this node's own.
  const again = !isSharedInability(ability.code) && nowUs - state.wonAtUs >= TRY_AGAIN_US;
  const steadyUs = isOfTheNetwork(ability.code) ? STEADY_TOKENS * promiseTiming(state).tokenUs : Infinity;
  const mayHave = (node: NodeId) =>
    again || !state.handedTo.has(node) || nowUs - (state.peers.get(node)?.ableSinceUs ?? nowUs) >= steadyUs;
  // Of those who say nothing of that network it isn't known that they would do better.
  const reached = ability.code === "NOT_REACHED" ? apartFrom(state)?.others : undefined;
  const successor = bestSuccessor(state, nowUs, (node) => mayHave(node) && reached?.includes(node) !== false);
  if (successor === null) return null;
  const reason: Reason = {
    code: ability.code,
    message: `This master hands over to node ${successor}: ${ability.message}`,
    facts: { node: successor },
  };
  remember(state, { tried: [...state.handedTo, durable.node].toSorted((left, right) => left - right) });
  startClosing(state, successor, reason);
  return reason;
}

/** A start that lasts on one host may last on all: each that is tried has twice the time of the one before. */
function isGivenTime(state: QuorumState, nowUs: number): boolean {
  const sinceUs = nowUs - state.wonAtUs;
  state.slowAfterUs ??= sinceUs;
  return sinceUs < state.slowAfterUs * 2 ** state.handedTo.size;
}

/** An operator's order. Returns why it is refused, or null when it was taken. */
export function orderMove(
  state: QuorumState,
  { target, by }: { target: NodeId; by?: Issuer | undefined },
  nowUs: number,
): Reason | null {
  if (state.wonTerm === null) return { code: "NOT_MASTER", message: "This node is not the master." };
  if (state.wonTerm !== state.durable.term) {
    return { code: "BUSY", message: "The master is busy for a moment. Try again." };
  }
  if (votersEntry(state.durable.voters, target) === undefined)
    return { code: "NODE_UNKNOWN", message: `Node ${target} is not in the node list.` };
  if (target === state.durable.node)
    return { code: "ALREADY_MASTER", message: `Node ${target} is the master already.` };
  if (state.closing !== null)
    return { code: "BUSY", message: "The master role is being handed over already." };
  if (!canTakeOver(state, target, nowUs)) {
    const able = state.peers.get(target)?.ballot.able;
    return {
      code: "UNSAFE",
      message: `Node ${target} cannot take over now${able !== undefined && !able.ok ? `: ${able.message}` : ": it is not joined, is not a member of the cluster, lacks the current configuration, or has priority 0."}`,
    };
  }
  const message = `An operator ordered that node ${target} becomes master.`;
  startClosing(state, target, issuedBy({ code: "MOVE_ORDERED", message, facts: { node: target } }, by));
  return null;
}

/** This node stops for good: first the mastership goes, then the node asks to leave the view. */
export function orderDrain(state: QuorumState, nowUs: number): Reason[] {
  state.leaving = true;
  state.preVote = null;
  return state.candidacy !== null && state.wonTerm === null ? [abandon(state, nowUs)] : [];
}

/** A leaving node that is master, whenever it became it, gives the mastership away. */
export function considerLeaving(state: QuorumState, nowUs: number): Reason | null {
  if (!state.leaving || state.wonTerm !== state.durable.term || state.closing !== null) return null;
  const reason: Reason = { code: "DRAINED", message: "This node was told to stop." };
  startClosing(
    state,
    bestSuccessor(state, nowUs, () => true),
    reason,
  );
  return reason;
}

/**
 * The kernel stood still for `jumpUs` while the monotonic clock did not see it: every lease is void, and a
 * mastership that lapsed a token ago by the real time is over.
 */
export function voidLeases(state: QuorumState, nowUs: number, jumpUs: number): void {
  const { wonTerm, masterLeaseEndUs } = state;
  state.voidBeforeUs = nowUs;
  state.receivedBy = new Map();
  state.grantedBy = new Map();
  state.nodeLeaseEndUs = 0;
  if (wonTerm === null) return;
  if (masterLeaseEndUs + promiseTiming(state).tokenUs < nowUs + jumpUs) endMastership(state);
  else state.masterLeaseEndUs = Math.min(masterLeaseEndUs, nowUs);
}
