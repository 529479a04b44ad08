import type { NodeId, Reason, ReasonCode, StepResult, VoterStateMessage } from "@quorate/contracts";
import { assertNever, compareConfigRefs } from "@quorate/contracts";
import type { MembershipConfig } from "./configuration.ts";
import type { Envelope, Heartbeat, Observed, WitnessNote } from "./heartbeat.ts";
import { isJoinedAsBefore, evaluateLink, type LinkVerdict, evaluatePeer } from "./failure-detector.ts";
import { batchDueUs, publishBatch } from "./heard-batch.ts";
import { nextTickUs } from "./next-tick.ts";
import { healthyAt, type OwnHealth, tickHealth } from "./own-health.ts";
import { hasChanged, publish } from "./publish.ts";
import { onProbe, sameMethods } from "./probes.ts";
import { evaluateNetworks } from "./reach.ts";
import { onDatagram } from "./receive.ts";
import { EMPTY_WINDOW } from "./replay-window.ts";
import { onVoterState, onLeave, sendByClock } from "./send.ts";
import { type MembershipState, noCounters, type PeerRecord } from "./state.ts";
import { SEND_BURST } from "./timing.ts";
import { beginStep, type MembershipEffect, replacePeer, type StepContext } from "./context.ts";

export type MembershipInput =
  /**
   * Delivered at `health.nextTickUs` or earlier. A late tick is how the core learns that its loop has stalled. The
   * shell guarantees that every datagram that had arrived by this tick's `nowUs` was delivered before it.
   */
  | { readonly kind: "tick" }
  /** A heartbeat that was decrypted, authenticated and validated. `receivedAtUs` was taken at the socket. */
  | {
      readonly kind: "datagram";
      readonly receivedAtUs: number;
      readonly envelope: Envelope;
      readonly heartbeat: Heartbeat;
    }
  /** An authenticated probe from a peer, received on this interface. */
  | {
      readonly kind: "probe";
      readonly receivedAtUs: number;
      readonly envelope: Envelope;
      readonly device: string;
    }
  /** A datagram that claims to come from `node` was refused. This is used only for hints in reasons. */
  | { readonly kind: "refused"; readonly node: NodeId; readonly code: string }
  /** A voter state from the local evaluator. */
  | ({ readonly kind: "ballot" } & VoterStateMessage)
  | { readonly kind: "configured"; readonly config: MembershipConfig }
  /** The excerpt for the witness of the revision that this node has. */
  | { readonly kind: "witness-note"; readonly note: WitnessNote }
  /** How this host observes each network. */
  | { readonly kind: "observes"; readonly observes: readonly Observed[] }
  /** A fault of this node's sockets. Null when there is none. */
  | { readonly kind: "own-problem"; readonly problem: Reason | null }
  /** Further rings are to be ignored until a peer is heard on ring 0. */
  | { readonly kind: "withdraw" }
  | { readonly kind: "leave" };

export interface StartOptions {
  readonly self: NodeId;
  readonly bootId: string;
  /** From `nextIncarnation`. */
  readonly incarnation: number;
  readonly config: MembershipConfig;
  readonly nowUs: number;
}

/** Creates the state of a new process, with the effects that persist its incarnation and send a first heartbeat. */
export function startMembership(options: StartOptions): StepResult<MembershipState, MembershipEffect> {
  const { self, bootId, incarnation, config, nowUs } = options;
  const empty: MembershipState = {
    self,
    bootId,
    incarnation,
    config: { ...config, peers: [] },
    health: healthyAt(nowUs),
    peers: [],
    observes: [],
    observesSinceUs: nowUs,
    networks: [],
    pendingPartitions: [],
    storedConfig: null,
    witnessNote: null,
    waitingVoterState: null,
    newestOwnVoterState: null,
    lastVoterStateUs: null,
    isEvaluatorLeaving: false,
    batch: [],
    lastSentUs: nowUs - config.timing.tokenUs,
    lastProbedUs: nowUs - config.timing.tokenUs,
    lastPublishedUs: nowUs,
    budget: { tokens: SEND_BURST, filledAtUs: nowUs },
    raises: [],
    ownProblem: null,
    identityProblem: null,
    leaving: false,
    counters: noCounters(),
  };
  const context = beginStep(empty, nowUs);
  context.effects.push({ kind: "persist", incarnation });
  onConfigured(context, config);
  sendByClock(context);
  return stepped(context);
}

/**
 * One step of the membership core. The effects are in the order in which they must be carried out: persist, send, act.
 */
export function stepMembership(
  state: MembershipState,
  input: MembershipInput,
  nowUs: number,
): StepResult<MembershipState, MembershipEffect> {
  const context = beginStep(state, nowUs);
  take(context, input);
  return stepped(context);
}

function stepped({ state, effects, reasons }: StepContext): StepResult<MembershipState, MembershipEffect> {
  const { health, waitingVoterState, budget, config } = state;
  // A voter state that waits for the send budget may have arrived after the next tick was scheduled.
  const tickUs = waitingVoterState === null ? health.nextTickUs : budget.filledAtUs + config.timing.refillUs;
  return { state, effects, reasons, wakeAtUs: Math.min(tickUs, batchDueUs(state)) };
}

function take(context: StepContext, input: MembershipInput): void {
  const { state, nowUs } = context;
  switch (input.kind) {
    case "tick":
      return onTick(context);
    case "datagram": {
      const { envelope, heartbeat, receivedAtUs } = input;
      onDatagram(context, receivedAtUs, envelope, heartbeat);
      evaluateOne(context, envelope.node);
      publishChanges(context, envelope.node);
      return postponeTick(context);
    }
    case "probe":
      return onProbe(state, input.receivedAtUs, input.envelope, input.device);
    case "refused":
      return onRefused(context, input.node, input.code);
    case "ballot":
      return onVoterState(context, input);
    case "configured":
      return onConfigured(context, input.config);
    case "witness-note":
      if (state.witnessNote === null || compareConfigRefs(state.witnessNote.ref, input.note.ref) !== 0)
        state.witnessNote = { ...input.note, sinceUs: nowUs };
      return;
    case "observes":
      if (sameMethods(state.observes, input.observes)) return;
      state.observes = input.observes;
      state.observesSinceUs = nowUs;
      return;
    case "own-problem":
      state.ownProblem = input.problem;
      return evaluateAll(context);
    case "withdraw":
      return onWithdraw(context);
    case "leave":
      return onLeave(context);
    default:
      return assertNever(input);
  }
}

/** A heartbeat postpones timeouts, so the next tick is postponed with them to avoid waking an idle process. */
function postponeTick({ state }: StepContext): void {
  const laterUs = nextTickUs(state, state.health.lastTickUs);
  if (laterUs > state.health.nextTickUs) state.health = { ...state.health, nextTickUs: laterUs };
}

function onTick(context: StepContext): void {
  const { state, nowUs } = context;
  const { health, lateUs } = tickHealth(state.health, nowUs, state.config.timing);
  state.health = health;
  if (lateUs > 0) {
    state.counters.loop_late += 1;
    context.reasons.push({
      code: "own-loop-late",
      message:
        "Quorate stalled briefly on this host (busy or paused). Heartbeats missed in that time do not count against other nodes.",
      facts: {
        lateMs: Math.round(lateUs / 1000),
        patience: Math.round(health.timeoutMultiplier * 100) / 100,
      },
    });
  }
  publishBatch(context);
  forgetOld(context);
  sendByClock(context);
  evaluateAll(context);
  state.health = { ...health, nextTickUs: nextTickUs(state, nowUs) };
}

/**
 * Clears the duplicate-id problem 60 T after the incarnation was last raised, when the other host is presumably gone.
 */
function forgetOld({ state, nowUs }: StepContext): void {
  const newest = state.raises.at(-1);
  if (newest === undefined || nowUs - newest <= state.config.timing.memoryUs) return;
  state.raises = [];
  state.identityProblem = null;
}

function onWithdraw({ state, reasons }: StepContext): void {
  if (state.isWithdrawn === true) return;
  state.isWithdrawn = true;
  const message =
    "This host has lost ring 0 and the storage of its VMs. It ignores its other rings until ring 0 is back, so that other hosts can take the VMs.";
  reasons.push({ code: "withdrawn", message, facts: {} });
}

function onRefused({ state, nowUs }: StepContext, node: NodeId, code: string): void {
  const peer = state.peers.find((candidate) => candidate.node === node);
  if (peer !== undefined) replacePeer(state, { ...peer, refused: { code, atUs: nowUs } });
}

/**
 * Applies a configuration. Remaining peers keep their state, and a ring that is new for a peer starts as never heard.
 */
function onConfigured(context: StepContext, config: MembershipConfig): void {
  const { state, nowUs } = context;
  state.peers = config.peers.map(({ node, rings }): PeerRecord => {
    const known = state.peers.find((peer) => peer.node === node) ?? newPeerRecord(state, node, nowUs);
    const links = rings.map(
      (ring) =>
        known.links.find((link) => link.ring === ring) ?? {
          ring,
          heard: null,
          confirmed: null,
          window: EMPTY_WINDOW,
          up: false,
        },
    );
    return { ...known, links };
  });
  state.health = withoutOldSilence(state, config);
  state.config = config;
  evaluateEach(context);
  publish(context);
}

/**
 * Discounts silence when the token gets shorter, because peers keep the old heartbeat interval until they have the new
 * token.
 */
function withoutOldSilence({ config: before, health }: MembershipState, config: MembershipConfig): OwnHealth {
  if (config.timing.tokenUs >= before.timing.tokenUs) return health;
  return { ...health, blindUs: health.blindUs + before.timing.suspectUs - config.timing.suspectUs };
}

function newPeerRecord(state: MembershipState, node: NodeId, nowUs: number): PeerRecord {
  return {
    node,
    state: "suspect",
    sinceUs: nowUs,
    reason: { code: "not-heard-yet", message: `Node ${node} has not sent a heartbeat yet.`, facts: { node } },
    watched: { atUs: nowUs, blindUs: state.health.blindUs },
    notJoinedSinceUs: nowUs,
    incarnation: null,
    bootId: null,
    lastHeardUs: null,
    sentGoodbye: false,
    newestVoterState: null,
    config: null,
    hears: [],
    hearsRest: [],
    readsShort: false,
    observes: [],
    observesSinceUs: nowUs,
    probes: [],
    losses: [],
    refused: null,
    links: [],
    published: null,
  };
}

function evaluateAll(context: StepContext): void {
  evaluateEach(context);
  evaluateNetworks(context);
  publishChanges(context);
}

function evaluateEach(context: StepContext): void {
  for (const { node } of context.state.peers) evaluateOne(context, node);
}

/** How many losses are remembered per peer, which is enough to distinguish flapping from a single outage. */
const LOSSES_MAX = 16;

function evaluateOne(context: StepContext, node: NodeId): void {
  const { state, nowUs } = context;
  const peer = state.peers.find((candidate) => candidate.node === node);
  if (peer === undefined || isJoinedAsBefore(state, peer, nowUs)) return;
  const evaluated = evaluateState(context, evaluateLinks(context, peer));
  if (evaluated !== peer) replacePeer(state, evaluated);
}

function evaluateLinks({ state, nowUs, effects }: StepContext, peer: PeerRecord): PeerRecord {
  const links = peer.links.map((link) => {
    const verdict = evaluateLink(state, link, nowUs);
    const up = verdict.hears && verdict.heard;
    if (up === link.up) return link;
    effects.push({
      kind: "link-changed",
      node: peer.node,
      ring: link.ring,
      up,
      reason: linkReason(peer, verdict),
    });
    return { ...link, up };
  });
  return links.every((link, index) => link === peer.links[index]) ? peer : { ...peer, links };
}

function linkReason(peer: PeerRecord, { ring, hears, heard, isOneWay }: LinkVerdict): Reason {
  const { node } = peer;
  const reasonOf = (code: ReasonCode, message: string): Reason => ({
    code,
    message,
    facts: { node, ring, hears, heard },
  });
  if (hears && heard)
    return reasonOf("link-both-ways", `Ring ${ring} to node ${node} works in both directions.`);
  if (isOneWay)
    return reasonOf(
      "link-not-heard-by-peer",
      `Node ${node} sends heartbeats on ring ${ring}, but does not receive those of this node there.`,
    );
  return reasonOf("link-silent", `Node ${node} is unreachable on ring ${ring}.`);
}

function evaluateState({ state, nowUs, effects, reasons }: StepContext, peer: PeerRecord): PeerRecord {
  const { node } = peer;
  const verdict = evaluatePeer(state, peer, nowUs);
  if (verdict.state === peer.state)
    return verdict.reason.message === peer.reason.message ? peer : { ...peer, reason: verdict.reason };
  effects.push({ kind: "peer-changed", node, old: peer.state, new: verdict.state, reason: verdict.reason });
  reasons.push(verdict.reason);
  state.counters.transitions += 1;
  const outageUs = peer.notJoinedSinceUs === null ? 0 : nowUs - peer.notJoinedSinceUs;
  if (verdict.state === "joined" && outageUs > state.config.timing.tokenUs) {
    effects.push({ kind: "break-route", node });
    state.counters.routes_broken += 1;
  }
  const lost = peer.state === "joined" && verdict.state !== "left";
  return {
    ...peer,
    state: verdict.state,
    sinceUs: nowUs,
    reason: verdict.reason,
    notJoinedSinceUs: verdict.state === "joined" ? null : (peer.notJoinedSinceUs ?? nowUs),
    losses: [
      ...peer.losses.filter((atUs) => nowUs - atUs <= state.config.timing.memoryUs),
      ...(lost ? [nowUs] : []),
    ].slice(-LOSSES_MAX),
  };
}

/** Publishes the membership status at once when it has changed, and otherwise every T. */
function publishChanges(context: StepContext, only?: NodeId): void {
  const { state, nowUs, effects } = context;
  const due = nowUs - state.lastPublishedUs >= state.config.timing.publishUs;
  const shouldPublish =
    due ||
    effects.some(({ kind }) => kind === "reach-changed") ||
    state.peers.some((peer) => (only === undefined || only === peer.node) && hasChanged(state, peer, nowUs));
  if (shouldPublish) publish(context);
}
