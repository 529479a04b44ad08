import type { VoterStateName, CarriedVoterState, VoterStateMessage } from "@quorate/contracts";
import type { Hears, Heartbeat } from "./heartbeat.ts";
import { observationsOf, probesDue } from "./probes.ts";
import { readsShort, shortHeartbeatsOf } from "./short-heartbeats.ts";
import type { MembershipState } from "./state.ts";
import { SEND_BURST } from "./timing.ts";
import type { StepContext } from "./context.ts";
import { noteForWitness } from "./witness.ts";

/** Whether `name` was built after `than`. A voter state from a different boot always counts as newer. */
export function isNewerVoterState(name: VoterStateName, than: VoterStateName | null): boolean {
  return than === null || name.bootId !== than.bootId || name.atUs > than.atUs;
}

/** When this process last heard each peer on each ring. Peers that it has never heard are left out. */
function hearsOf(state: MembershipState, nowUs: number): Hears[] {
  const hears: Hears[] = [];
  for (const peer of state.peers) {
    if (peer.incarnation === null) continue;
    const links = [];
    for (const { ring, heard } of peer.links) {
      if (heard !== null) links.push({ ring, ageUs: Math.max(0, nowUs - heard.atUs) });
    }
    hears.push({ node: peer.node, incarnation: peer.incarnation, links });
  }
  return hears;
}

function compose(
  state: MembershipState,
  nowUs: number,
  voterState: CarriedVoterState | null,
  goodbye: boolean,
): Heartbeat {
  const heartbeat: { -readonly [Key in keyof Heartbeat]: Heartbeat[Key] } = {
    cluster: state.config.clusterName,
    node: state.self,
    incarnation: state.incarnation,
    bootId: state.bootId,
    goodbye,
    config: state.storedConfig,
    hears: hearsOf(state, nowUs),
    ballot: voterState,
  };
  const networks = observationsOf(state, nowUs);
  if (networks.length > 0) heartbeat.networks = networks;
  const note = noteForWitness(state, nowUs);
  if (note !== null) heartbeat.note = note;
  if (readsShort(state, nowUs)) heartbeat.readsShort = true;
  return heartbeat;
}

/** Sends a heartbeat even if the budget is used up. Callers check the budget where it applies. */
function send(
  { state, nowUs, effects }: StepContext,
  message: VoterStateMessage | null,
  goodbye = false,
): void {
  const heartbeat = compose(state, nowUs, message?.ballot ?? null, goodbye);
  const short = message === null ? null : shortHeartbeatsOf(state, heartbeat, message.ballot, message.short);
  effects.push({ kind: "send", heartbeat, short });
  state.counters.heartbeats_sent += 1;
  state.lastSentUs = nowUs;
  state.budget = { tokens: Math.max(0, state.budget.tokens - 1), filledAtUs: state.budget.filledAtUs };
  if (message !== null) {
    state.counters.ballots_sent += 1;
    state.waitingVoterState = null;
  }
  for (const probe of probesDue(state, nowUs)) {
    effects.push(probe);
    state.lastProbedUs = nowUs;
  }
}

function refill({ state, nowUs }: StepContext): void {
  const { refillUs } = state.config.timing;
  const earned = Math.floor((nowUs - state.budget.filledAtUs) / refillUs);
  if (earned <= 0) return;
  const tokens = Math.min(SEND_BURST, state.budget.tokens + earned);
  const filledAtUs = tokens === SEND_BURST ? nowUs : state.budget.filledAtUs + earned * refillUs;
  state.budget = { tokens, filledAtUs };
}

/**
 * Sends an extra heartbeat without a voter state, so that the peers learn of a new incarnation, theirs or this node's,
 * at once.
 */
export function answerAtOnce(context: StepContext): void {
  refill(context);
  if (context.state.budget.tokens > 0 && !context.state.leaving) send(context, null);
}

/** Handles a voter state from the local evaluator. It is sent at once if the budget allows, and never twice. */
export function onVoterState(context: StepContext, message: VoterStateMessage): void {
  const { state, nowUs } = context;
  const { stampUs, ballot: voterState } = message;
  const { counters } = state;
  if (voterState.node !== state.self || voterState.name.bootId !== state.bootId)
    counters.ballots_refused += 1;
  else if (Math.abs(nowUs - stampUs) > state.config.timing.staleUs) counters.ballots_dropped_stale += 1;
  else if (!isNewerVoterState(voterState.name, state.newestOwnVoterState)) counters.ballots_repeated += 1;
  else if (!state.leaving) takeVoterState(context, message);
}

function takeVoterState(context: StepContext, message: VoterStateMessage): void {
  const { state, nowUs } = context;
  const { ballot: voterState } = message;
  state.newestOwnVoterState = voterState.name;
  state.storedConfig = voterState.stored;
  state.lastVoterStateUs = nowUs;
  state.isEvaluatorLeaving = voterState.leaving;
  refill(context);
  if (state.budget.tokens > 0) return send(context, message);
  state.waitingVoterState = message;
  state.counters.sends_delayed += 1;
}

/**
 * Sends what is due at a tick. Normally the evaluator's voter states trigger the heartbeats, every T/4 or T/10, so that
 * each carries a fresh one. Only when they stop does this node send heartbeats by its own clock, without a voter state.
 */
export function sendByClock(context: StepContext): void {
  const { state, nowUs } = context;
  if (state.leaving) return;
  refill(context);
  if (state.waitingVoterState !== null && state.budget.tokens > 0) {
    const waiting = state.waitingVoterState;
    if (nowUs - waiting.stampUs <= state.config.timing.staleUs) return send(context, waiting);
    state.waitingVoterState = null;
    state.counters.ballots_dropped_stale += 1;
  } else if (nowUs >= sendDueUs(state)) send(context, null);
}

/** When a heartbeat is due by this node's own clock, unless a voter state triggers one first. */
export function sendDueUs(state: MembershipState): number {
  const { heartbeatUs, calmUs } = state.config.timing;
  const { lastVoterStateUs, lastSentUs } = state;
  // While voter states are arriving, the next may be half an interval late. Once they have stopped, the interval is
  // T/10.
  const clockedUs = lastSentUs + calmUs * 1.5;
  return lastVoterStateUs !== null && clockedUs <= lastVoterStateUs + 2 * calmUs
    ? clockedUs
    : lastSentUs + heartbeatUs;
}

/**
 * Handles the stop of this process. A goodbye makes the master remove the node from the view, so it is sent only when
 * the whole node is stopping: its evaluator reports that, or has fallen silent. A restart of this service alone sends
 * none, and is over before the peers time out. Each call sends one goodbye, and the shell calls several times because
 * datagrams can be lost.
 */
export function onLeave(context: StepContext): void {
  const { state, nowUs, reasons } = context;
  const alone =
    state.lastVoterStateUs === null || nowUs - state.lastVoterStateUs > state.config.timing.tokenUs;
  state.leaving = true;
  if (state.isEvaluatorLeaving || alone) {
    send(context, null, true);
    const message = "This node is being stopped and leaves the cluster.";
    reasons.push({ code: "goodbye", message, facts: { evaluator: !alone } });
  } else {
    const message = "The membership service was stopped, but this node stays in the cluster.";
    reasons.push({ code: "quiet-stop", message, facts: {} });
  }
}
