import {
  type ReceivedReason,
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
  freshPeer,
  isNetworkFault,
  isConfigStoreBehind,
  isSharedFault,
  ownEligibility,
  tryWin,
} from "./election.ts";
import { mayPromise } from "./health.ts";
import { isActuatorSilent } from "./inbox.ts";
import { leaseFromPredecessorUs } from "./lease.ts";
import { compareRank, isQuorum } from "./quorum.ts";
import { apartFrom } from "./reach.ts";
import { raisedAboveMaster } from "./config-commit.ts";
import { haveDisksSettled, isHandoverOptional } from "./saturated-disks.ts";
import { isElectionPossible } from "./unhealthy-hosts.ts";
import {
  electoratesOf,
  leaseElectoratesOf,
  promiseTiming,
  type QuorumState,
  updateDurable,
  votersEntry,
} from "./state.ts";

/**
 * How long a master with a host problem waits before it hands over. Hosts may share the cause, above all a storage, and
 * notice it one after the other. A master that cannot write still serves, so it waits until it is known which nodes
 * could be elected.
 */
const SHARED_PROBLEM_WAIT_US = 3_000_000;
/** How long a restarted master listens for echoes. It sends nothing meanwhile, so the wait is safe. */
const RESUME_HEARTBEATS = 5;
/** After this long in office, a master with a fault of its own may hand over to nodes that were already tried. */
const TRY_AGAIN_US = 30_000_000;
/**
 * For a network fault, a node that was already tried qualifies sooner, once it has been eligible for this many tokens.
 */
const STEADY_TOKENS = 5;
/** A master that has continuously been eligible for this long forgets which nodes were tried. */
const FORGET_TRIED_US = 60_000_000;
/** After a release, a node does not stand again until another node has won or this many tokens have passed. */
const RELEASE_WAIT_TOKENS = 2;

/** Ends this node's mastership or candidacy of the current term for good. */
function endMastership(state: QuorumState): void {
  updateDurable(state, { overTerm: state.durable.term, successor: null });
  state.wonTerm = null;
  state.candidacy = null;
  state.closing = null;
  state.masterLeaseEndUs = 0;
  state.receivedBy = new Map();
  state.committed = null;
  state.fencing = new Map();
}

/**
 * Handles the mastership's deadlines: it completes or gives up a resumption after a restart, releases the term when the
 * lease ends before the gate is confirmed closed, and ends a mastership whose lease has lapsed.
 */
export function expireMastership(state: QuorumState, nowUs: number): Reason[] {
  const { durable } = state;
  const timing = promiseTiming(state);
  if (state.resuming) {
    const leaseUs = leaseFromPredecessorUs(state);
    const hasQuorum = isQuorum(
      leaseElectoratesOf(state),
      (node) => node === durable.node || state.receivedBy.has(node),
    );
    if (hasQuorum && leaseUs + timing.tokenUs > nowUs) {
      state.resuming = false;
      // The lease belongs to the previous process. The next acknowledgements decide whether it continues.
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
  const isRaisingTerm = state.wonTerm !== durable.term;
  const graceUs = isRaisingTerm ? 0 : timing.tokenUs;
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

/** Ends this node's lapsed mastership, or its candidacy, when it hears another master that supersedes it. */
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

/**
 * Raises this master's term above a higher one that a joined peer reports. Its followers may vote in the new term at
 * once, because their promise is to the node.
 */
export function raiseTerm(state: QuorumState, voterState: VoterState, nowUs: number): Reason | null {
  if (voterState.amnesic || state.peerStates.get(voterState.node)?.state !== "joined") return null;
  return raiseTermAbove(
    state,
    voterState.term,
    `Node ${voterState.node} is already in term ${voterState.term}`,
    voterState.node,
    nowUs,
  );
}

/**
 * Raises this master's term above the one that its actuator knows, which survives a lost or re-created state directory.
 * The actuator rightly refuses grants of an older term, because they may be late messages of an earlier mastership.
 */
export function raiseTermAboveActuator(state: QuorumState, nowUs: number): Reason | null {
  const term = state.report?.term ?? 0;
  const { node } = state.durable;
  return raiseTermAbove(
    state,
    term,
    `The failover-actuator of this node already knows term ${term}`,
    node,
    nowUs,
  );
}

function raiseTermAbove(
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
  updateDurable(state, { term, follows: durable.node });
  state.candidacy = { term, sinceUs: nowUs };
  return {
    code: "TERM_LIFTED",
    message: `${why}, so this master continues in term ${term}.`,
    facts: { node, term },
  };
}

/** Whether `node` could take over now: it is present, eligible, allowed to be master, and has the current revision. */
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
    // The same content under an earlier term is not current, because a voter with the newer stamp would refuse the
    // node. An older revision may do when this node's disk has lost the current one, since no other node may have it.
    ((compareConfigRefs(voterState.stored, state.durable.stored) === 0 &&
      voterState.stored.digest === state.durable.stored.digest) ||
      (isConfigStoreBehind(state) && canPeersElect(state, voterState, nowUs)))
  );
}

/** Whether the peers could elect a master without this node, which would refuse a successor with an older revision. */
function canPeersElect(state: QuorumState, successor: VoterState, nowUs: number): boolean {
  const { stored: ref, echoes } = successor;
  const [previous, ...earlier] = state.durable.jointWith;
  const hasOldVotes = previous !== undefined && compareConfigRefs(ref, state.durable.electorateRef) < 0;
  return isQuorum(hasOldVotes ? [previous, ...earlier] : electoratesOf(state), (node) => {
    if (node === state.durable.node) return false;
    const peer = freshPeer(state, node, nowUs);
    if (peer !== null) return compareConfigRefs(peer.ballot.stored, ref) <= 0;
    if (state.peers.get(node)?.ballot.amnesic === true) return false;
    // A node that is not heard may have a newer revision than the successor, and must then stand itself.
    if (votersEntry(state.durable.voters, node)?.prio === 0) return false;
    // The revision that is left on this disk may not list the node, and then only the successor hears it.
    const ageUs = echoes.find((echo) => echo.node === node)?.received?.ageUs ?? Infinity;
    return ageUs < promiseTiming(state).tokenUs;
  });
}

function bestSuccessor(state: QuorumState, nowUs: number, accept: (node: NodeId) => boolean): NodeId | null {
  const candidates = state.durable.voters.nodes.filter(
    (node) => accept(node.id) && canTakeOver(state, node.id, nowUs),
  );
  return candidates.toSorted(compareRank)[0]?.id ?? null;
}

/** Starts a handover. The next grant orders the actuator to close the gate, and the lease is no longer renewed. */
export function startClosing(state: QuorumState, successor: NodeId | null, reason: ReceivedReason): void {
  updateDurable(state, { generation: state.durable.generation + 1 });
  state.closing = { successor, reason };
  state.masterLeaseEndUs = 0;
}

/**
 * Releases the term once the actuator has read the closed gate back from the kernel. Without that confirmation, the
 * term is released only when the lease has ended.
 */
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
  updateDurable(state, { successor });
  state.selfPromiseUntilUs = nowUs;
  state.standNotBeforeUs = nowUs + RELEASE_WAIT_TOKENS * promiseTiming(state).tokenUs;
  return {
    code: "RELEASED",
    message: `This node gave up the master role of term ${term}${successor === null ? "" : ` to node ${successor}`}. ${how}`,
    facts: { term, successor },
  };
}

/**
 * Starts an automatic handover when another node's priority was raised above this master's, or this master is
 * ineligible.
 */
export function considerHandOver(
  state: QuorumState,
  nowUs: number,
  drainedUs: number,
): ReceivedReason | null {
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
  const eligibility = ownEligibility(state, nowUs);
  if (eligibility.ok) {
    state.eligibleSinceUs ??= nowUs;
    if (state.handedTo.size > 0 && nowUs - state.eligibleSinceUs >= FORGET_TRIED_US)
      state.handedTo = new Set();
    return null;
  }
  state.eligibleSinceUs = null;
  if (eligibility.code === "NO_ACTUATOR" && !isActuatorSilent(state, drainedUs)) return null;
  if (state.hostProblem !== null && nowUs - state.hostProblemSinceUs < SHARED_PROBLEM_WAIT_US) return null;
  if (eligibility.code === "SERVICE_SLOW" && isSlowStartTolerated(state, nowUs)) return null;
  // A broken service is probably broken elsewhere too, but a missing carrier or actuator is this node's own fault.
  const again = !isSharedFault(eligibility.code) && nowUs - state.wonAtUs >= TRY_AGAIN_US;
  const steadyUs = isNetworkFault(eligibility.code) ? STEADY_TOKENS * promiseTiming(state).tokenUs : Infinity;
  const mayTakeOver = (node: NodeId) =>
    again ||
    !state.handedTo.has(node) ||
    nowUs - (state.peers.get(node)?.eligibleSinceUs ?? nowUs) >= steadyUs;
  // A node whose reach on that network is unknown might do no better, so only the better-placed group qualifies.
  const reached = eligibility.code === "NOT_REACHED" ? apartFrom(state)?.others : undefined;
  const isOptional = isHandoverOptional(state, nowUs, drainedUs);
  const successor = bestSuccessor(
    state,
    nowUs,
    (node) =>
      mayTakeOver(node) &&
      reached?.includes(node) !== false &&
      (!isOptional || haveDisksSettled(state, node, nowUs)),
  );
  if (successor === null) return null;
  const reason: ReceivedReason = {
    code: eligibility.code,
    message: `This master hands over to node ${successor}: ${eligibility.message}`,
    facts: { node: successor },
  };
  updateDurable(state, { tried: [...state.handedTo, durable.node].toSorted((left, right) => left - right) });
  startClosing(state, successor, reason);
  return reason;
}

/**
 * Whether a slow start of the managed service is still tolerated. It may be slow on every host, so the time doubles for
 * each host that was tried.
 */
function isSlowStartTolerated(state: QuorumState, nowUs: number): boolean {
  const sinceUs = nowUs - state.wonAtUs;
  state.slowAfterUs ??= sinceUs;
  return sinceUs < state.slowAfterUs * 2 ** state.handedTo.size;
}

/** Handles an operator's command to hand over to `target`. Returns why it is refused, or null when it is accepted. */
export function orderHandover(
  state: QuorumState,
  { target, by }: { target: NodeId; by?: Issuer | undefined },
  nowUs: number,
): Reason | null {
  if (state.wonTerm === null) return { code: "NOT_MASTER", message: "This node is not the master." };
  if (state.wonTerm !== state.durable.term) {
    return { code: "BUSY", message: "The master is busy. Try again." };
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
  const message = `An operator requested a handover of the master role to node ${target}.`;
  startClosing(state, target, issuedBy({ code: "MOVE_ORDERED", message, facts: { node: target } }, by));
  return null;
}

/** Begins a clean stop of this node. It gives up the mastership first, and is then removed from the view. */
export function orderDrain(state: QuorumState, nowUs: number): Reason[] {
  state.leaving = true;
  state.preVote = null;
  return state.candidacy !== null && state.wonTerm === null ? [abandon(state, nowUs)] : [];
}

/** Starts a handover when a stopping node is master, even if it became master after the order to stop. */
export function considerLeaving(state: QuorumState, nowUs: number): Reason | null {
  if (!state.leaving || state.wonTerm !== state.durable.term || state.closing !== null) return null;
  const reason: Reason = { code: "DRAINED", message: "This node was asked to stop." };
  startClosing(
    state,
    bestSuccessor(state, nowUs, () => true),
    reason,
  );
  return reason;
}

/**
 * Voids all leases after the host was suspended for `jumpUs`, which the monotonic clock did not count. A mastership
 * whose lease lapsed more than a token ago in real time is over.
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
