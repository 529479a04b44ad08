import type {
  Problem,
  ReasonCode,
  ReceivedReason,
  VoterState,
  VoterStateName,
  Echo,
  GrantMessage,
  NodeId,
  QuorumMessage,
  Reason,
  Role,
} from "@quorate/contracts";
import { compareConfigRefs, compareViews, isSameJson } from "@quorate/contracts";
import { hasNewerRevision } from "./config-commit.ts";
import { mayVote, ownEligibility } from "./election.ts";
import { DRAINED } from "./health.ts";
import { activePromise } from "./promise.ts";
import { countVotes } from "./quorum.ts";
import { absenceOf } from "./removals.ts";
import { rollbackReason } from "./witness-rollback.ts";
import { missingVotesProblem, unhealthyHosts } from "./unhealthy-hosts.ts";
import { absentNodes, leaseElectoratesOf, listedNodes, promiseTiming, type QuorumState } from "./state.ts";
import { otherHostField } from "./two-hosts.ts";
import { isClean, quarantines } from "./view.ts";

/** This node's role at `nowUs`, which follows from its leases. */
export function roleOf(state: QuorumState, nowUs: number): Role {
  if (state.wonTerm !== null && state.closing === null && nowUs < state.masterLeaseEndUs) return "master";
  return nowUs < state.nodeLeaseEndUs ? "slave" : "suspended";
}

/** Builds and names the next voter state. The step fills in `changed` and, if the voter state is sent, `echoes`. */
export function buildVoterState(state: QuorumState, nowUs: number): VoterState {
  const { durable } = state;
  const atUs = Math.max(nowUs, state.lastNameUs + 1);
  const released =
    durable.overTerm > 0 && nowUs >= state.selfPromiseUntilUs
      ? { term: durable.overTerm, successor: durable.successor, tried: durable.tried }
      : null;
  const other = otherHostField(state);
  const voterState: VoterState = {
    node: durable.node,
    name: { bootId: state.bootId, atUs },
    changed: false,
    tokenMs: durable.voters.tokenMs,
    term: durable.term,
    follows: durable.follows,
    master: state.wonTerm === durable.term,
    released,
    preVote: state.preVote === null ? null : { term: state.preVote.term },
    preVoteFor: state.preVoteFor,
    view: durable.view,
    out: durable.out,
    clean: isClean(state)
      ? { term: durable.term, viewTerm: durable.view.term, viewNumber: durable.view.number }
      : null,
    stored: durable.stored,
    committed: state.wonTerm === durable.term ? state.committed : null,
    able: ownEligibility(state, nowUs),
    amnesic: durable.amnesic,
    leaving: state.leaving,
    votesSince: [durable.electorateRef.term, durable.electorateRef.version],
    echoes: [],
  };
  if (other !== undefined) voterState.other = other;
  if (durable.jointWith.length > 0) voterState.jointWith = durable.jointWith;
  return voterState;
}

export function buildEchoes(state: QuorumState, nowUs: number): Echo[] {
  const echoes: Echo[] = [];
  const unlisted = followedUnlistedNode(state);
  for (const node of unlisted === null ? listedNodes(state) : [...listedNodes(state), unlisted]) {
    if (node === state.durable.node) continue;
    const peer = state.peers.get(node);
    const grant = state.lastGrants.get(node);
    echoes.push({
      node,
      received: peer === undefined ? null : receivedOf(peer.ballot.name, nowUs - peer.receivedAtUs),
      granted: node === unlisted ? null : (grant?.name ?? null),
      // The grants of the previous process are unknown, so one is assumed at the start of this process.
      sinceLastGrantUs: nowUs - (grant?.atUs ?? state.startedAtUs),
    });
  }
  return echoes;
}

/**
 * The followed node, if only a newer revision lists it. It may need this node's echo for its master lease, without which
 * it commits no revision. It gets no node lease that way, because a later master that does not list it would not fence it.
 */
function followedUnlistedNode(state: QuorumState): NodeId | null {
  const { follows } = state.durable;
  if (follows === null || listedNodes(state).includes(follows)) return null;
  const followed = state.peers.get(follows);
  return followed !== undefined && hasNewerRevision(state, followed.ballot) ? follows : null;
}

function receivedOf({ bootId, atUs }: VoterStateName, ageUs: number): Echo["received"] {
  return { bootId, atUs, ageUs };
}

/** Whether a voter state is unchanged from the last one. Names, echoes and the text of an ineligibility are ignored. */
export function isSameVoterState(voterState: VoterState, last: VoterState): boolean {
  if (voterState.able.ok !== last.able.ok || (!voterState.able.ok && voterState.able.code !== last.able.code))
    return false;
  // This runs in every step, so it compares field by field. A test checks the list of fields against the schema.
  return (
    voterState.tokenMs === last.tokenMs &&
    voterState.term === last.term &&
    voterState.follows === last.follows &&
    voterState.master === last.master &&
    voterState.out === last.out &&
    voterState.amnesic === last.amnesic &&
    voterState.leaving === last.leaving &&
    isSameJson(voterState.released, last.released) &&
    isSameJson(voterState.preVote, last.preVote) &&
    isSameJson(voterState.preVoteFor, last.preVoteFor) &&
    isSameJson(voterState.view, last.view) &&
    isSameJson(voterState.clean, last.clean) &&
    isSameJson(voterState.stored, last.stored) &&
    isSameJson(voterState.committed, last.committed) &&
    voterState.votesSince[0] === last.votesSince[0] &&
    voterState.votesSince[1] === last.votesSince[1] &&
    (voterState.other === undefined || isSameJson(voterState.other, last.other)) &&
    (voterState.jointWith === undefined || isSameJson(voterState.jointWith, last.jointWith))
  );
}

/** Builds a grant. Few are sent, so the step fills in `reason` with `roleReason` only for those. */
export function buildGrant(state: QuorumState, nowUs: number): GrantMessage {
  const { durable } = state;
  const role = roleOf(state, nowUs);
  const grant: GrantMessage = {
    stampUs: nowUs,
    term: state.wonTerm ?? durable.term,
    generation: durable.generation,
    role,
    standing: state.candidacy !== null && state.wonTerm === null,
    masterLeaseEndUs: role === "master" ? state.masterLeaseEndUs : 0,
    nodeLeaseEndUs: nowUs < state.nodeLeaseEndUs ? state.nodeLeaseEndUs : 0,
    close: state.closing !== null,
    view: { term: durable.view.term, number: durable.view.number },
    disarmed: state.disarmed,
    reason: state.reason,
  };
  if (state.proveOff !== null) grant.proveOff = { node: state.proveOff.node, cut: state.proveOff.cut };
  return grant;
}

/** Whether a grant has no change that must reach the actuator at once. */
export function isSameGrant(grant: GrantMessage, last: GrantMessage): boolean {
  return (
    grant.term === last.term &&
    grant.generation === last.generation &&
    grant.role === last.role &&
    grant.standing === last.standing &&
    grant.close === last.close &&
    grant.disarmed === last.disarmed &&
    compareViews(grant.view, last.view) === 0 &&
    isSameJson(grant.proveOff, last.proveOff) &&
    grant.masterLeaseEndUs > 0 === last.masterLeaseEndUs > 0 &&
    grant.nodeLeaseEndUs > 0 === last.nodeLeaseEndUs > 0
  );
}

export function roleReason(state: QuorumState, nowUs: number): ReceivedReason {
  const { durable } = state;
  switch (roleOf(state, nowUs)) {
    case "master":
      return {
        code: "MASTER",
        message: `Master of term ${state.wonTerm}, acknowledged by a quorum.`,
        facts: { term: state.wonTerm },
      };
    case "slave":
      if (state.closing !== null) return state.closing.reason;
      if (state.wonTerm !== null) return lapsed(state.wonTerm);
      if (knownMaster(state, nowUs) === null)
        return state.standBlocker === null
          ? {
              code: "SLAVE",
              message: "A master has to be elected. This node is about to stand for election.",
            }
          : withStandBlocker(state, "SLAVE", "A master has to be elected.");
      return {
        code: "SLAVE",
        message: `Node ${durable.follows} is master, and this node follows it.`,
        facts: { follows: durable.follows, term: durable.term },
      };
    case "suspended":
      if (durable.amnesic)
        return {
          code: "AMNESIC",
          message:
            "This node has lost its stored votes. It has no vote until a master that was elected without it readmits it.",
        };
      if (durable.out)
        return {
          code: "OUT",
          message: "This node has dropped out of the cluster, and the master has not readmitted it yet.",
        };
      if (state.wonTerm !== null) return lapsed(state.wonTerm);
      return withStandBlocker(state, "NO_LEASE", "This node has no lease from a quorum.");
  }
}

function lapsed(term: number): Reason {
  const message = `The master lease of term ${term} expired: no quorum answers this master.`;
  return { code: "NO_LEASE", message };
}

/** Describes the situation, and appends what keeps this node from standing for election. */
function withStandBlocker({ standBlocker }: QuorumState, code: ReasonCode, what: string): ReceivedReason {
  if (standBlocker === null) return { code, message: what };
  return { ...standBlocker, message: `${what} ${standBlocker.message}` };
}

/** The node that this node is promised to, if its last voter state shows it as master. */
function knownMaster(state: QuorumState, nowUs: number): NodeId | null {
  const running = activePromise(state, nowUs);
  if (running === null || running.to === state.durable.node) return null;
  return state.peers.get(running.to)?.ballot.master === true ? running.to : null;
}

export function buildQuorumMessage(state: QuorumState, nowUs: number): QuorumMessage {
  const { durable } = state;
  const { tokenUs, heartbeatUs } = promiseTiming(state);
  const role = roleOf(state, nowUs);
  const running = activePromise(state, nowUs);
  const leader = role === "master" ? durable.node : knownMaster(state, nowUs);
  const { present, total } = countVotes([durable.voters], (node) => {
    const peer = state.peers.get(node);
    return node === durable.node
      ? !durable.amnesic
      : peer !== undefined &&
          !peer.ballot.amnesic &&
          nowUs - peer.receivedAtUs < tokenUs &&
          state.peerStates.get(node)?.state === "joined";
  });
  // The master of two hosts needs only its own vote.
  const { quorum } = countVotes(leaseElectoratesOf(state), () => false);
  const votes = { present, total, quorum };
  const settling = nowUs < state.startedAtUs + 3 * tokenUs;
  const message: QuorumMessage = {
    stampUs: nowUs,
    node: durable.node,
    bootId: state.bootId,
    // While a master is raising its term, it is master of the old term only.
    term: role === "master" ? (state.wonTerm ?? durable.term) : durable.term,
    role,
    leader,
    masterLeaseEndUs: role === "master" ? state.masterLeaseEndUs : 0,
    nodeLeaseEndUs: state.nodeLeaseEndUs,
    promise: running === null || running.to === durable.node ? null : running,
    view: durable.view,
    out: durable.out,
    amnesic: durable.amnesic,
    votes,
    quorate: role !== "suspended" ? "yes" : settling ? "pending" : "no",
    quarantines: state.wonTerm === durable.term ? quarantines(state, nowUs) : [],
    fences: (state.wonTerm === durable.term ? absentNodes(state) : []).map((node) => {
      const fencing = state.fencing.get(node);
      return {
        node,
        verdict: fencing?.fencedAtUs == null ? ("pending" as const) : ("yes" as const),
        atUs: fencing?.fencedAtUs ?? null,
        ...(fencing?.leaseEndUs !== undefined && { leaseEndUs: fencing.leaseEndUs }),
        ...absenceOf(state, node),
      };
    }),
    stored: durable.stored,
    committed: state.committed,
    joint: durable.jointWith.length > 0,
    disarmedUntil: state.disarmedUntil,
    readmit:
      state.wonTerm === durable.term
        ? [...state.peers.values()]
            .filter((peer) => peer.ballot.amnesic && nowUs - peer.receivedAtUs < heartbeatUs * 5)
            .map((peer) => peer.ballot.node)
            .toSorted((left, right) => left - right)
        : [],
    problems: problems(state, nowUs),
    reason: roleReason(state, nowUs),
  };
  if (state.wonTerm === durable.term && state.outage !== undefined) message.outage = state.outage;
  const unhealthy = unhealthyHosts(state);
  if (unhealthy.length > 0) message.unwell = unhealthy;
  const witness = durable.voters.nodes.find((node) => node.isWitness === true);
  if (witness !== undefined) message.witness = witness.id;
  return message;
}

function problems(state: QuorumState, nowUs: number): ReceivedReason[] {
  const list: ReceivedReason[] = [];
  const add = (problem: Problem) => list.push(problem);
  const { durable } = state;
  const eligibility = ownEligibility(state, nowUs);
  if (durable.amnesic)
    add({
      code: "AMNESIC",
      message: "This node has lost its stored votes. It has no vote until the master readmits it.",
    });
  if (state.forkedWith !== null) {
    add({
      code: "CONFIG_FORK",
      message: `Node ${state.forkedWith} has a different configuration with the same version number. Both nodes have to be set up from the same file.`,
      facts: { node: state.forkedWith },
    });
  }
  const master = durable.follows === null ? undefined : state.peers.get(durable.follows)?.ballot;
  if (master?.master === true && hasNewerRevision(state, master)) {
    const { version } = master.stored;
    add({
      code: "CONFIG_OLD",
      message:
        version === durable.stored.version
          ? `This node has not stored version ${version} of the configuration for the new master's term yet.`
          : `The master has version ${version} of the configuration, this node still has version ${durable.stored.version}.`,
      facts: { master: master.node, version: durable.stored.version },
    });
  }
  if (master?.master === true && !master.able.ok && master.able.code !== DRAINED) {
    add({
      code: "MASTER_UNABLE",
      message: `The master, node ${master.node}, cannot serve: ${master.able.message}`,
      facts: { master: master.node, why: master.able.code },
    });
  }
  // A drain is deliberate. It is reported from the configuration instead, together with the way to end it.
  if (!eligibility.ok && eligibility.code !== DRAINED)
    list.push({ code: eligibility.code, message: eligibility.message });
  if (state.rolledBackWitness !== null) add(rollbackReason(state.rolledBackWitness));
  const cost = missingVotesProblem(state, nowUs);
  if (cost !== null) add(cost);
  if (durable.jointWith.length > 0)
    add({
      code: "JOINT",
      message:
        "A change of nodes, votes or token is under way. Until it is complete, both the old and the new quorum have to agree.",
    });
  if (state.wonTerm !== null && state.committed === null)
    add({
      code: "NOT_COMMITTED",
      message: "The new master has not committed the configuration yet.",
    });
  if (!mayVote(state, nowUs))
    add({
      code: "SILENT",
      message:
        "This node may not vote yet: it has just started, and a vote that it cast before may still be valid.",
    });
  return list;
}

export function noteFork(state: QuorumState, voterState: VoterState): void {
  const fork =
    compareConfigRefs(voterState.stored, state.durable.stored) === 0 &&
    voterState.stored.digest !== state.durable.stored.digest;
  if (fork) state.forkedWith = voterState.node;
  else if (state.forkedWith === voterState.node) state.forkedWith = null;
}
