import {
  assertNever,
  type VoterState,
  compareConfigRefs,
  type GrantMessage,
  type Reason,
  type ReportMessage,
  type Stepped,
} from "@quorate/contracts";
import { considerReadmission } from "./amnesia.ts";
import {
  advanceElection,
  considerFollowing,
  considerPreVote,
  expireCandidacy,
  mayVote,
  tryStand,
  tryWin,
} from "./election.ts";
import { absencesKey } from "./removals.ts";
import { collectFenceReports, evaluateFences, nextFenceUs } from "./fencing.ts";
import { silencesEndUs } from "./inbox.ts";
import { changeOfHealth, mayPromise, takeBack } from "./health.ts";
import { isMember, renewLeases, takeAcknowledgements } from "./lease.ts";
import {
  considerHandOver,
  considerLeaving,
  expireMastership,
  liftTerm,
  orderDrain,
  orderMove,
  outgrowActuator,
  takeCloseConfirmation,
  voidLeases,
  yieldTo,
} from "./mastership.ts";
import {
  buildVoterState,
  buildEchoes,
  buildGrant,
  buildQuorumMessage,
  grantsTheSame,
  noteFork,
  roleOf,
  roleReason,
  saysTheSame,
} from "./outgoing.ts";
import { isAnswerDue, missedAfterUs, nextVoterStateAtUs, noteUrgency, ridesWithMaster } from "./pace.ts";
import { renewPromise, runningPromise } from "./promise.ts";
import { considerProof } from "./prove-off.ts";
import { learnCommitted, takeStored } from "./register.ts";
import { isSetBack, noteSetBack } from "./set-back.ts";
import {
  leaseTiming,
  listedNodes,
  type PeerRecord,
  promiseTiming,
  type QuorumEffect,
  type QuorumInput,
  type QuorumState,
  remember,
  withEntry,
} from "./state.ts";
import { hearOther, standBack, takeProof } from "./two-hosts.ts";
import { adoptView, reviseView } from "./view.ts";
import { silentActuatorSinceUs } from "./without-actuator.ts";

const RETIRED_BOOTS = 8;

/**
 * One decision of the quorum-evaluator. The given state is not changed. Answers with effects in the order persist, send, act, and a reason for every transition. All instants are
 * microseconds of this host's CLOCK_MONOTONIC; `nowUs` must never go back.
 */
export function stepQuorum(
  before: QuorumState,
  input: QuorumInput,
  nowUs: number,
): Stepped<QuorumState, QuorumEffect> {
  const state = { ...before };
  const durableBefore = state.durable;
  const reasons: Reason[] = [];
  let refusal: Reason | null = null;
  let answer = false;

  // What the clock has ended comes first, so that a process that was stopped acts on no lapsed right.
  noteAll(reasons, expireMastership(state, nowUs));
  noteAll(reasons, expireCandidacy(state, nowUs));
  switch (input.kind) {
    case "tick":
      break;
    case "heard":
      answer = takeVoterState(state, input.ballot, input.receivedAtUs, nowUs, reasons);
      break;
    case "peers":
      if (input.stampUs < state.peersStampUs) break;
      state.peersStampUs = input.stampUs;
      state.patience = Math.max(1, input.patience ?? 1);
      state.networks = input.networks ?? [];
      state.peerStates = withStatesOf(state.peerStates, input);
      break;
    case "report":
      if (state.report !== null && input.report.stampUs < state.report.stampUs) break;
      state.report = input.report;
      outgrowGeneration(state);
      // As if nothing had been said yet: both go out with this step. The care for machines begins when it has heard both.
      if (isBehind(state, input.report)) {
        state.isGrantLost = true;
        state.lastQuorumKey = null;
      }
      note(reasons, takeCloseConfirmation(state, input.report, nowUs));
      note(reasons, takeProof(state, input.report));
      break;
    case "stored":
      state.register = input.ref;
      state.hasMachines = input.config.machines !== undefined;
      state.headStartUs = input.config.twoNode === undefined ? null : input.config.twoNode.headStartMs * 1000;
      note(reasons, takeStored(state, input));
      break;
    case "disarmed":
      state.disarmed = input.disarmed;
      state.disarmedUntil = input.until;
      break;
    case "move":
      refusal = orderMove(state, input, nowUs);
      break;
    case "health":
      note(reasons, changeOfHealth(state.trouble, input.trouble));
      if (state.trouble === null) state.troubleSinceUs = nowUs;
      state.trouble = input.trouble;
      if (input.saved !== undefined) takeBack(state, input.saved);
      break;
    case "drain":
      noteAll(reasons, orderDrain(state, nowUs));
      break;
    case "suspended-host":
      voidLeases(state, nowUs, input.jumpUs);
      note(reasons, {
        code: "HOST_WAS_SUSPENDED",
        message:
          "This host stood still for a while (suspended or paused). Another node may be master now, so this one stops serving until it is confirmed again.",
        facts: { pauseMs: Math.round(input.jumpUs / 1000) },
      });
      break;
    default:
      assertNever(input);
  }

  noteAll(reasons, expireMastership(state, nowUs));
  noteAll(reasons, tryWin(state, nowUs));
  renewLeases(state);
  note(reasons, outgrowActuator(state, nowUs));
  note(reasons, learnCommitted(state, nowUs));
  noteAll(reasons, reviseView(state, nowUs, input.drainedUs));
  noteAll(reasons, evaluateFences(state, nowUs));
  note(reasons, considerLeaving(state, nowUs));
  note(reasons, considerHandOver(state, nowUs, input.drainedUs));
  standBack(state, nowUs);
  note(reasons, considerProof(state, nowUs, input.drainedUs));
  reconsiderPreVotes(state, nowUs);
  noteAll(reasons, reconsiderVotes(state, nowUs));
  noteAll(reasons, advanceElection(state, nowUs));
  // A single voter is its own quorum.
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

function note(reasons: Reason[], reason: Reason | null): void {
  if (reason !== null) reasons.push(reason);
}

/** Nearly always there is none, and to spread nothing still costs a call. */
function noteAll(reasons: Reason[], more: readonly Reason[]): void {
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

/** Takes a ballot that was never heard before. Returns whether an answer is due at once. */
function takeVoterState(
  state: QuorumState,
  voterState: VoterState,
  receivedAtUs: number,
  nowUs: number,
  reasons: Reason[],
): boolean {
  const timing = promiseTiming(state);
  const { node } = voterState;
  if (node === state.durable.node || nowUs - receivedAtUs > timing.staleUs) return false;
  // Strangers are not heard. One who leads may be on a newer list than ours: it is to be had from him alone.
  if (!voterState.master && !listedNodes(state).includes(node)) return false;
  const last = state.peers.get(node);
  const known = last?.ballot.name;
  const retired = state.retiredBoots.get(node) ?? [];
  if (retired.includes(voterState.name.bootId) && !isAliveAfterAll(state, last, voterState, nowUs))
    return false;
  if (isSetBack(state, last, voterState)) {
    note(reasons, noteSetBack(state, voterState));
    return false;
  }
  if (state.setBack === node) state.setBack = null;
  if (known !== undefined) {
    if (known.bootId === voterState.name.bootId) {
      // Cached, doubled or reordered: not heard, acknowledges nothing, renews nothing.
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
  const ableSinceUs = voterState.able.ok ? ((wasThere ? last.ableSinceUs : null) ?? receivedAtUs) : null;
  const silentSinceUs = silentActuatorSinceUs(last, voterState, receivedAtUs);
  const peer = { ballot: voterState, receivedAtUs, ableSinceUs, silentActuatorSinceUs: silentSinceUs };
  state.peers = withEntry(state.peers, node, peer);
  noteFork(state, voterState);
  renewPromise(state, voterState, receivedAtUs);
  noteAll(reasons, yieldTo(state, voterState, nowUs));
  note(reasons, liftTerm(state, voterState, nowUs));
  note(reasons, considerFollowing(state, voterState, nowUs));
  considerPreVote(state, voterState, nowUs);
  note(reasons, adoptView(state, voterState));
  if (state.storedAhead?.from === node) note(reasons, takeStored(state, state.storedAhead));
  note(reasons, hearOther(state, voterState, nowUs));
  if (mayPromise(state)) note(reasons, considerReadmission(state, voterState));
  // Who has not stored the last change of the votes would go on counting by the old ones.
  const counts = compareConfigRefs(voterState.stored, state.durable.electorateRef) >= 0;
  if (counts && mayVote(state, nowUs) && isMember(state, node, voterState.name.bootId)) {
    state.lastGrants = withEntry(state.lastGrants, node, { name: voterState.name, atUs: receivedAtUs });
  }
  takeAcknowledgements(state, voterState);
  collectFenceReports(state, voterState, receivedAtUs);
  noteAll(reasons, tryStand(state, nowUs));
  return (
    isAnswerDue(state, voterState) ||
    ridesWithMaster(state, voterState, receivedAtUs - (last?.receivedAtUs ?? 0), nowUs)
  );
}

/**
 * A recording of an earlier boot, heard by a process that had just begun, makes the present one look like the past. Nothing but
 * recordings comes of the other one, though, and this one answers what was said in the last token.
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

/** A lost count must not stay below what the actuator has seen, or it would refuse every grant of this term. */
function outgrowGeneration(state: QuorumState): void {
  const { durable, report } = state;
  if (report !== null && report.term === durable.term && report.generation > durable.generation) {
    remember(state, { generation: report.generation + 1 });
  }
}

/** An actuator that knows less than was granted has been started anew: it is told again, before its gate shuts. */
function isBehind(state: QuorumState, report: ReportMessage): boolean {
  const term = state.wonTerm ?? state.durable.term;
  return report.term < term || (report.term === term && report.generation < state.durable.generation);
}

/** A promise that has just ended frees the answer to a question that was asked while it ran. */
function reconsiderPreVotes(state: QuorumState, nowUs: number): void {
  const { staleUs } = promiseTiming(state);
  for (const entry of state.durable.voters.nodes) {
    const peer = state.peers.get(entry.id);
    if (peer !== undefined && nowUs - peer.receivedAtUs <= staleUs)
      considerPreVote(state, peer.ballot, nowUs);
  }
}

/**
 * A promise that has just ended, by a release, frees the vote for a candidate whose request came before the news of
 * it. It is asked for again only with the candidate's next ballot, which a loss may delay.
 */
function reconsiderVotes(state: QuorumState, nowUs: number): Reason[] {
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

/** Neither ballots nor grants leave, and none is due. */
function isSilent({ silentUntilUs, resuming }: QuorumState, nowUs: number): boolean {
  return nowUs < silentUntilUs || resuming;
}

function outgoing(state: QuorumState, nowUs: number, answer: boolean, news: boolean): QuorumEffect[] {
  const { tokenUs } = leaseTiming(state);
  const effects: QuorumEffect[] = [];
  if (!isSilent(state, nowUs)) {
    const voterState = buildVoterState(state, nowUs);
    voterState.changed = state.lastVoterState === null || !saysTheSame(voterState, state.lastVoterState);
    state.nextVoterStateUs = nextVoterStateAtUs(state, nowUs);
    if (voterState.changed || answer || nowUs >= state.nextVoterStateUs) {
      voterState.echoes = buildEchoes(state, nowUs);
      state.lastVoterState = voterState;
      state.lastNameUs = voterState.name.atUs;
      state.lastVoterStateUs = nowUs;
      state.lastVoterStateTokenUs = leaseTiming(state).tokenUs;
      state.nextVoterStateUs = nextVoterStateAtUs(state, nowUs);
      effects.push({ kind: "ballot", ballot: voterState });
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
  // Most steps only renew: the whole judgement is put together when something in it may have changed.
  // Due early by nearly a calm pace when something goes out anyway: one wake for both, here and at who reads it.
  const due =
    nowUs >= state.nextQuorumUs - (effects.length > 0 ? tokenUs * 0.22 : 0) ||
    effects.some((effect) => effect.kind === "ballot" && effect.ballot.changed);
  const key = quorumKey(state, nowUs);
  if (due || news || key.some((part, index) => part !== state.lastQuorumKey?.[index])) {
    state.lastQuorumKey = key;
    // Said again every T, with a ballot: its own time comes only when ballots fail to appear.
    state.nextQuorumUs = nowUs + tokenUs * 1.1;
    effects.push({ kind: "quorum", message: buildQuorumMessage(state, nowUs) });
  }
  return effects;
}

/**
 * Just started, this process cannot know what lease its predecessor had, and "none" would shut the machines' gates. The
 * actuator lives on the last grant, as while no evaluator runs, until there is a lease again or that one must be over. What
 * has ended it before its time is known, and said at once.
 */
function isLeaseUnknown(state: QuorumState, grant: GrantMessage): boolean {
  const { durable, startedAtUs, voidBeforeUs, lastGrant } = state;
  if (lastGrant !== null || voidBeforeUs > 0 || durable.out || durable.amnesic) return false;
  if (grant.masterLeaseEndUs > 0 || grant.nodeLeaseEndUs > 0 || grant.standing || grant.close) return false;
  return grant.stampUs < startedAtUs + promiseTiming(state).tokenUs;
}

/**
 * News go at once. Leases grow with every acknowledgement. The actuator hears of the master's when it has grown by T/10, of the
 * node's by T/5 where virtual machines hang on it, and in any case with every second calm ballot.
 */
function isGrantDue(state: QuorumState, grant: GrantMessage): boolean {
  const { tokenUs } = leaseTiming(state);
  if (state.lastGrant === null || state.isGrantLost || !grantsTheSame(grant, state.lastGrant)) return true;
  const { stampUs, masterLeaseEndUs, nodeLeaseEndUs } = state.lastGrant;
  return (
    grant.masterLeaseEndUs - masterLeaseEndUs >= tokenUs / 10 ||
    (state.hasMachines && grant.nodeLeaseEndUs - nodeLeaseEndUs >= tokenUs / 5) ||
    grant.stampUs - stampUs >= tokenUs * 0.45
  );
}

/** What of the judgement changes without a reason or a ballot of our own to tell. */
function quorumKey(state: QuorumState, nowUs: number): (string | number | boolean | null)[] {
  const promised = runningPromise(state, nowUs)?.to ?? null;
  const leads = promised === null ? null : (state.peers.get(promised)?.ballot.master ?? null);
  const { hindrance, committed, forkedWith, disarmedUntil } = state;
  return [
    roleOf(state, nowUs),
    promised,
    leads,
    hindrance?.code ?? null,
    committed?.version ?? null,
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
  // The instants at which something ends: silence, a promise, a lease, a wait, a rank's delay, a candidacy.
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
  if (state.eligibleSinceUs !== null)
    for (let rank = 0; rank < 16; rank += 1)
      nextUs = Math.min(nextUs, ahead(state.eligibleSinceUs + rank * heartbeatUs));
  if (state.candidacy !== null) nextUs = Math.min(nextUs, ahead(state.candidacy.sinceUs + 3 * heartbeatUs));
  const missedUs = missedAfterUs(state) + 1;
  for (const { receivedAtUs } of state.peers.values())
    nextUs = Math.min(nextUs, ahead(receivedAtUs + missedUs));
  for (const endUs of silencesEndUs(state)) nextUs = Math.min(nextUs, ahead(endUs));
  return Math.max(nowUs, nextUs);
}
