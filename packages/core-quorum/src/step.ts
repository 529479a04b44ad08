import {
  assertNever,
  type ReceivedReason,
  type VoterState,
  compareConfigRefs,
  type GrantMessage,
  type ReportMessage,
  type StepResult,
} from "@quorate/contracts";
import { considerReadmission } from "./amnesia.ts";
import {
  advanceElection,
  considerFollowing,
  considerPreVote,
  expireCandidacy,
  mayVote,
  repeatFirstView,
  tryStand,
  tryWin,
} from "./election.ts";
import { absencesKey } from "./removals.ts";
import { collectFenceReports, evaluateFences, nextFenceUs } from "./fencing.ts";
import { silencesEndUs } from "./inbox.ts";
import { changeOfHealth, mayPromise, rollBack } from "./health.ts";
import { isMember, renewLeases, takeAcknowledgements } from "./lease.ts";
import {
  considerHandOver,
  considerLeaving,
  expireMastership,
  raiseTerm,
  orderDrain,
  orderHandover,
  raiseTermAboveActuator,
  takeCloseConfirmation,
  voidLeases,
  yieldTo,
} from "./mastership.ts";
import {
  buildVoterState,
  buildEchoes,
  buildGrant,
  buildQuorumMessage,
  isSameGrant,
  noteFork,
  roleOf,
  roleReason,
  isSameVoterState,
} from "./outgoing.ts";
import { isAnswerDue, missedAfterUs, nextVoterStateAtUs, noteUrgency, shouldSendWithMaster } from "./pace.ts";
import { activePromise, renewPromise } from "./promise.ts";
import { considerProof } from "./prove-off.ts";
import { hasNewerRevision, learnCommitted, takeStored } from "./config-commit.ts";
import { lastSlowDisk } from "./saturated-disks.ts";
import { peersWithView, withView } from "./short-form.ts";
import { isRolledBack, noteRollback } from "./witness-rollback.ts";
import {
  leaseTiming,
  listedNodes,
  type PeerRecord,
  promiseTiming,
  type QuorumEffect,
  type QuorumInput,
  type QuorumState,
  type Receipt,
  updateDurable,
  withEntry,
} from "./state.ts";
import { hearOther, giveUpDecidingAlone, takeProof } from "./two-hosts.ts";
import { adoptView, reviseView } from "./view.ts";
import { silentActuatorSinceUs } from "./without-actuator.ts";

const RETIRED_BOOTS = 8;

/**
 * One step of the quorum core. It does not mutate the given state. It returns effects in the order persist, send, act,
 * and a reason for every transition. All instants are microseconds of this host's CLOCK_MONOTONIC, and `nowUs` must
 * never decrease.
 */
export function stepQuorum(
  before: QuorumState,
  input: QuorumInput,
  nowUs: number,
): StepResult<QuorumState, QuorumEffect> {
  const state = { ...before };
  const durableBefore = state.durable;
  const reasons: ReceivedReason[] = [];
  let refusal: ReceivedReason | null = null;
  let answer = false;

  // Deadlines are handled first, so that a process that was frozen does not act on a lapsed lease or candidacy.
  noteAll(reasons, expireMastership(state, nowUs));
  noteAll(reasons, expireCandidacy(state, nowUs));
  switch (input.kind) {
    case "tick":
      break;
    case "heard":
      answer = takeVoterState(state, input.ballot, input, nowUs, reasons);
      break;
    case "heard-short":
      for (const heard of input.heard) {
        const voterState = withView(state, heard.ballot);
        if (voterState !== null && takeVoterState(state, voterState, heard, nowUs, reasons)) answer = true;
      }
      break;
    case "peers":
      if (input.stampUs < state.peersStampUs) break;
      state.peersStampUs = input.stampUs;
      state.timeoutMultiplier = Math.max(1, input.patience ?? 1);
      state.networks = input.networks ?? [];
      state.peerStates = withStatesOf(state.peerStates, input);
      break;
    case "report":
      if (state.report !== null && input.report.stampUs < state.report.stampUs) break;
      state.report = input.report;
      raiseGenerationAboveActuator(state);
      // Both the grant and the status are sent again in this step, because the actuator manages VMs only once it has
      // both.
      if (isBehind(state, input.report)) {
        state.isGrantLost = true;
        state.lastQuorumKey = null;
      }
      note(reasons, takeCloseConfirmation(state, input.report, nowUs));
      note(reasons, takeProof(state, input.report));
      break;
    case "stored":
      state.configStoreRef = input.ref;
      state.managesVms = input.config.machines !== undefined;
      state.headStartUs = input.config.twoNode === undefined ? null : input.config.twoNode.headStartMs * 1000;
      note(reasons, takeStored(state, input));
      break;
    case "disarmed":
      state.disarmed = input.disarmed;
      state.disarmedUntil = input.until;
      break;
    case "move":
      refusal = orderHandover(state, input, nowUs);
      break;
    case "health":
      note(reasons, changeOfHealth(state.hostProblem, input.hostProblem));
      if (state.hostProblem === null) state.hostProblemSinceUs = nowUs;
      state.hostProblem = input.hostProblem;
      if (input.saved !== undefined) rollBack(state, input.saved);
      break;
    case "drain":
      noteAll(reasons, orderDrain(state, nowUs));
      break;
    case "suspended-host":
      voidLeases(state, nowUs, input.jumpUs);
      note(reasons, {
        code: "HOST_WAS_SUSPENDED",
        message:
          "This host was suspended or paused. Another node may be master now, so this one stops serving until a quorum renews its lease.",
        facts: { pauseMs: Math.round(input.jumpUs / 1000) },
      });
      break;
    default:
      assertNever(input);
  }

  noteAll(reasons, expireMastership(state, nowUs));
  noteAll(reasons, tryWin(state, nowUs));
  note(reasons, repeatFirstView(state, nowUs));
  renewLeases(state);
  note(reasons, raiseTermAboveActuator(state, nowUs));
  note(reasons, learnCommitted(state, nowUs));
  noteAll(reasons, reviseView(state, nowUs, input.drainedUs));
  noteAll(reasons, evaluateFences(state, nowUs));
  note(reasons, considerLeaving(state, nowUs));
  note(reasons, considerHandOver(state, nowUs, input.drainedUs));
  giveUpDecidingAlone(state, nowUs);
  note(reasons, considerProof(state, nowUs, input.drainedUs));
  reconsiderPreVotes(state, nowUs);
  noteAll(reasons, reconsiderVotes(state, nowUs));
  noteAll(reasons, advanceElection(state, nowUs));
  // A node that is a quorum alone wins in the step in which it stands.
  noteAll(reasons, tryWin(state, nowUs));
  const last = reasons.at(-1);
  if (last !== undefined) state.reason = last;
  noteUrgency(state, reasons, nowUs);

  const effects = outgoing(state, nowUs, answer, reasons.length > 0);
  if (state.durable !== durableBefore || state.unsaved) {
    effects.unshift({ kind: "persist", state: state.durable });
    state.unsaved = false;
  }
  if (refusal !== null) effects.push({ kind: "refused", reason: refusal });
  return { state, effects, reasons, wakeAtUs: wakeAtUs(state, nowUs) };
}

function note(reasons: ReceivedReason[], reason: ReceivedReason | null): void {
  if (reason !== null) reasons.push(reason);
}

/** The list is nearly always empty, and spreading an empty list still costs a call. */
function noteAll(reasons: ReceivedReason[], more: readonly ReceivedReason[]): void {
  if (more.length > 0) reasons.push(...more);
}

function withStatesOf(known: QuorumState["peerStates"], { peers }: Extract<QuorumInput, { kind: "peers" }>) {
  let states = known;
  for (const { node, state, sinceUs } of peers) {
    const before = known.get(node);
    if (before?.state !== state || before.sinceUs !== sinceUs)
      states = withEntry(states, node, { state, sinceUs });
  }
  return states;
}

/** Processes a peer's voter state, unless it is stale or was seen before. Returns whether an answer is due at once. */
function takeVoterState(
  state: QuorumState,
  voterState: VoterState,
  { receivedAtUs, stateSinceUs }: Receipt,
  nowUs: number,
  reasons: ReceivedReason[],
): boolean {
  const timing = promiseTiming(state);
  const { node } = voterState;
  if (node === state.durable.node || nowUs - receivedAtUs > timing.staleUs) return false;
  // Unlisted nodes are ignored, unless they may be in a newer node list (docs/adr/0014).
  if (!voterState.master && !listedNodes(state).includes(node) && !hasNewerRevision(state, voterState))
    return false;
  const last = state.peers.get(node);
  const known = last?.ballot.name;
  const retired = state.retiredBoots.get(node) ?? [];
  if (retired.includes(voterState.name.bootId) && !isAliveAfterAll(state, last, voterState, nowUs))
    return false;
  if (isRolledBack(state, last, voterState)) {
    note(reasons, noteRollback(state, voterState));
    return false;
  }
  if (state.rolledBackWitness === node) state.rolledBackWitness = null;
  if (known !== undefined) {
    if (known.bootId === voterState.name.bootId) {
      // A repeated or reordered voter state does not count as a sign of life, acknowledges nothing and renews nothing.
      if (voterState.name.atUs <= known.atUs) return false;
    } else {
      const others = retired.filter((bootId) => bootId !== voterState.name.bootId);
      state.retiredBoots = withEntry(
        state.retiredBoots,
        node,
        [...others, known.bootId].slice(-RETIRED_BOOTS),
      );
    }
  }
  const wasThere = last !== undefined && receivedAtUs - last.receivedAtUs < timing.tokenUs;
  const eligibleSinceUs = voterState.able.ok
    ? ((wasThere ? last.eligibleSinceUs : null) ?? receivedAtUs)
    : null;
  const peer = {
    ballot: voterState,
    receivedAtUs,
    stateSinceUs,
    eligibleSinceUs,
    silentActuatorSinceUs: silentActuatorSinceUs(last, voterState, receivedAtUs),
    ...lastSlowDisk(last, voterState, receivedAtUs),
  };
  state.peers = withEntry(state.peers, node, peer);
  noteFork(state, voterState);
  renewPromise(state, voterState, receivedAtUs);
  noteAll(reasons, yieldTo(state, voterState, nowUs));
  note(reasons, raiseTerm(state, voterState, nowUs));
  note(reasons, considerFollowing(state, voterState, nowUs));
  considerPreVote(state, voterState, nowUs);
  note(reasons, adoptView(state, voterState));
  if (state.heldRevision?.from === node) note(reasons, takeStored(state, state.heldRevision));
  note(reasons, hearOther(state, voterState, nowUs));
  if (mayPromise(state)) note(reasons, considerReadmission(state, voterState));
  // A node that has not stored the last change of votes gets no grant, because it would count by the old votes.
  const counts = compareConfigRefs(voterState.stored, state.durable.electorateRef) >= 0;
  if (counts && mayVote(state, nowUs) && isMember(state, node, voterState.name.bootId)) {
    state.lastGrants = withEntry(state.lastGrants, node, { name: voterState.name, atUs: receivedAtUs });
  }
  takeAcknowledgements(state, voterState);
  collectFenceReports(state, voterState, receivedAtUs);
  noteAll(reasons, tryStand(state, nowUs));
  return (
    isAnswerDue(state, voterState) ||
    shouldSendWithMaster(state, voterState, receivedAtUs - (last?.receivedAtUs ?? 0), nowUs)
  );
}

/**
 * Whether a boot that was taken for retired is in fact the peer's current one. A replayed voter state from an earlier
 * boot, heard just after this process started, retires the current boot by mistake. The current boot proves itself by
 * echoing a voter state that this node built within the last token, while the other boot has been silent for a token.
 */
function isAliveAfterAll(
  state: QuorumState,
  last: PeerRecord | undefined,
  { echoes }: VoterState,
  nowUs: number,
): boolean {
  const { tokenUs } = promiseTiming(state);
  const heard = echoes.find(({ node }) => node === state.durable.node)?.received ?? null;
  const isAnswer = heard !== null && heard.bootId === state.bootId && nowUs - heard.atUs < tokenUs;
  return isAnswer && (last === undefined || nowUs - last.receivedAtUs > tokenUs);
}

/** Raises a generation that was lost above the actuator's, which would otherwise refuse every grant of this term. */
function raiseGenerationAboveActuator(state: QuorumState): void {
  const { durable, report } = state;
  if (report !== null && report.term === durable.term && report.generation > durable.generation) {
    updateDurable(state, { generation: report.generation + 1 });
  }
}

/**
 * Whether the actuator reports less than it was granted, as after its restart. It then needs the grant again before its
 * gate closes.
 */
function isBehind(state: QuorumState, report: ReportMessage): boolean {
  const term = state.wonTerm ?? state.durable.term;
  return report.term < term || (report.term === term && report.generation < state.durable.generation);
}

/** Reconsiders recent pre-vote requests, because a promise that blocked one may just have ended. */
function reconsiderPreVotes(state: QuorumState, nowUs: number): void {
  const { staleUs } = promiseTiming(state);
  for (const entry of state.durable.voters.nodes) {
    const peer = state.peers.get(entry.id);
    if (peer !== undefined && nowUs - peer.receivedAtUs <= staleUs)
      considerPreVote(state, peer.ballot, nowUs);
  }
}

/**
 * Reconsiders recent vote requests, because one may have arrived before the release that ended this node's promise.
 * Otherwise the vote would wait for the candidate's next voter state, which packet loss may delay.
 */
function reconsiderVotes(state: QuorumState, nowUs: number): ReceivedReason[] {
  const { staleUs } = promiseTiming(state);
  const { durable } = state;
  for (const entry of durable.voters.nodes) {
    const peer = state.peers.get(entry.id);
    if (peer === undefined || peer.ballot.master || peer.ballot.term <= durable.term) continue;
    if (nowUs - peer.receivedAtUs > staleUs) continue;
    const reason = considerFollowing(state, peer.ballot, nowUs);
    if (reason !== null) return [reason];
  }
  return [];
}

/** Whether this node must send neither voter states nor grants. */
function isSilent({ silentUntilUs, resuming }: QuorumState, nowUs: number): boolean {
  return nowUs < silentUntilUs || resuming;
}

function outgoing(state: QuorumState, nowUs: number, answer: boolean, hasReasons: boolean): QuorumEffect[] {
  const { tokenUs } = leaseTiming(state);
  const effects: QuorumEffect[] = [];
  if (!isSilent(state, nowUs)) {
    const voterState = buildVoterState(state, nowUs);
    voterState.changed = state.lastVoterState === null || !isSameVoterState(voterState, state.lastVoterState);
    state.nextVoterStateUs = nextVoterStateAtUs(state, nowUs);
    if (voterState.changed || answer || nowUs >= state.nextVoterStateUs) {
      voterState.echoes = buildEchoes(state, nowUs);
      state.lastVoterState = voterState;
      state.lastNameUs = voterState.name.atUs;
      state.lastVoterStateUs = nowUs;
      state.lastVoterStateTokenUs = leaseTiming(state).tokenUs;
      state.nextVoterStateUs = nextVoterStateAtUs(state, nowUs);
      effects.push({ kind: "ballot", ballot: voterState, shortFor: peersWithView(state) });
      renewLeases(state);
    }
    const grant = buildGrant(state, nowUs);
    if (isGrantDue(state, grant) && !isLeaseUnknown(state, grant)) {
      grant.reason = roleReason(state, nowUs);
      state.lastGrant = grant;
      state.isGrantLost = false;
      effects.push({ kind: "grant", grant });
    }
  }
  // Most steps only renew leases, so the status is built only when it is due or may have changed. It is due almost T/4
  // early when something else is sent anyway, so that this process and its readers wake once for both.
  const due =
    nowUs >= state.nextQuorumUs - (effects.length > 0 ? tokenUs * 0.22 : 0) ||
    effects.some((effect) => effect.kind === "ballot" && effect.ballot.changed);
  const key = quorumKey(state, nowUs);
  if (due || hasReasons || key.some((part, index) => part !== state.lastQuorumKey?.[index])) {
    state.lastQuorumKey = key;
    // The status is repeated about every T along with a voter state. This deadline is reached only when none is sent.
    state.nextQuorumUs = nowUs + tokenUs * 1.1;
    effects.push({ kind: "quorum", message: buildQuorumMessage(state, nowUs) });
  }
  return effects;
}

/**
 * Whether a grant without a lease must be withheld. A process that has just started cannot know which lease its
 * predecessor had, and "none" would close the VMs' gates. The actuator keeps its last grant, as it does while no
 * evaluator runs, until there is a lease again or the old one must have ended. If the lease is known to have ended
 * early, the grant is sent at once.
 */
function isLeaseUnknown(state: QuorumState, grant: GrantMessage): boolean {
  const { durable, startedAtUs, voidBeforeUs, lastGrant } = state;
  if (lastGrant !== null || voidBeforeUs > 0 || durable.out || durable.amnesic) return false;
  if (grant.masterLeaseEndUs > 0 || grant.nodeLeaseEndUs > 0 || grant.standing || grant.close) return false;
  return grant.stampUs < startedAtUs + promiseTiming(state).tokenUs;
}

/**
 * A changed grant is sent at once. Leases grow with every acknowledgement, so a mere renewal is sent only when the
 * master lease has grown by T/10, when the node lease has grown by T/5 and VMs depend on it, or after 0.45 T, which is
 * every second voter state at rest.
 */
function isGrantDue(state: QuorumState, grant: GrantMessage): boolean {
  const { tokenUs } = leaseTiming(state);
  if (state.lastGrant === null || state.isGrantLost || !isSameGrant(grant, state.lastGrant)) return true;
  const { stampUs, masterLeaseEndUs, nodeLeaseEndUs } = state.lastGrant;
  return (
    grant.masterLeaseEndUs - masterLeaseEndUs >= tokenUs / 10 ||
    (state.managesVms && grant.nodeLeaseEndUs - nodeLeaseEndUs >= tokenUs / 5) ||
    grant.stampUs - stampUs >= tokenUs * 0.45
  );
}

/** The parts of the status that can change without a reason or a changed voter state of this node. */
function quorumKey(state: QuorumState, nowUs: number): (string | number | boolean | null)[] {
  const promised = activePromise(state, nowUs)?.to ?? null;
  const leads = promised === null ? null : (state.peers.get(promised)?.ballot.master ?? null);
  const { standBlocker, committed, forkedWith, disarmedUntil } = state;
  return [
    roleOf(state, nowUs),
    promised,
    leads,
    standBlocker?.code ?? null,
    committed?.version ?? null,
    // A VM's start waits until the status confirms these.
    state.report?.readmissionBlocks?.map(({ node, sinceUs }) => `${node}@${sinceUs}`).join() ?? null,
    forkedWith,
    disarmedUntil,
    absencesKey(state),
  ];
}

function wakeAtUs(state: QuorumState, nowUs: number): number {
  const { heartbeatUs } = promiseTiming(state);
  let nextUs = Math.min(state.nextQuorumUs, nowUs + nextFenceUs(state));
  if (!isSilent(state, nowUs)) nextUs = Math.min(nextUs, state.nextVoterStateUs);
  if (state.resuming) nextUs = Math.min(nextUs, state.startedAtUs + 5 * heartbeatUs);
  // The core wakes when a silence, promise, lease, back-off, rank's delay or candidacy ends.
  const ahead = (edgeUs: number) => (edgeUs > nowUs ? edgeUs : Infinity);
  nextUs = Math.min(
    nextUs,
    ahead(state.silentUntilUs),
    ahead(state.promiseUntilUs),
    ahead(state.selfPromiseUntilUs),
    ahead(state.masterLeaseEndUs),
    ahead(state.nodeLeaseEndUs),
    ahead(state.standNotBeforeUs),
  );
  if (state.mayStandSinceUs !== null)
    for (let rank = 0; rank < 16; rank += 1)
      nextUs = Math.min(nextUs, ahead(state.mayStandSinceUs + rank * heartbeatUs));
  if (state.candidacy !== null) nextUs = Math.min(nextUs, ahead(state.candidacy.sinceUs + 3 * heartbeatUs));
  const missedUs = missedAfterUs(state) + 1;
  for (const { receivedAtUs } of state.peers.values())
    nextUs = Math.min(nextUs, ahead(receivedAtUs + missedUs));
  for (const endUs of silencesEndUs(state)) nextUs = Math.min(nextUs, ahead(endUs));
  return Math.max(nowUs, nextUs);
}
