import type { CarriedBallot, NodeId, Reason, Stepped } from "@quorate/contracts";
import { assertNever, compareConfigRefs } from "@quorate/contracts";
import type { MembershipConfig } from "./configuration.ts";
import type { Envelope, Heartbeat, Observed, WitnessNote } from "./heartbeat.ts";
import { isJoinedAsBefore, judgeLink, judgePeer } from "./judge.ts";
import { nextTickUs } from "./look.ts";
import { healthyAt, type OwnHealth, tickHealth } from "./own-health.ts";
import { type MembershipEffect, type Outcome, andThen, unchanged } from "./outcome.ts";
import { isNews, publish } from "./publish.ts";
import { onProbe, sameWays } from "./probes.ts";
import { judgeNetworks } from "./reach.ts";
import { onDatagram } from "./receive.ts";
import { EMPTY_WINDOW } from "./replay-window.ts";
import { onBallot, onLeave, sendByClock } from "./send.ts";
import {
  counted,
  type LinkState,
  type MembershipState,
  noCounters,
  type PeerRecord,
  replaced,
} from "./state.ts";
import { SEND_BURST } from "./timing.ts";

export type MembershipInput =
  /**
   * At `health.nextTickUs`, or before; a late one is how we learn that our own loop was late. The shell promises that all
   * datagrams that had come by this tick's `nowUs` were given before it.
   */
  | { readonly kind: "tick" }
  /** Opened, authenticated, of the agreed form; `receivedAtUs` was read at the socket. */
  | {
      readonly kind: "datagram";
      readonly receivedAtUs: number;
      readonly envelope: Envelope;
      readonly heartbeat: Heartbeat;
    }
  /** A probe of a peer, authenticated, that came over this interface. */
  | {
      readonly kind: "probe";
      readonly receivedAtUs: number;
      readonly envelope: Envelope;
      readonly device: string;
    }
  /** A datagram that claims to be of `node` could not be believed; for the reasons we give, nothing else. */
  | { readonly kind: "refused"; readonly node: NodeId; readonly code: string }
  /** From the own evaluator. */
  | { readonly kind: "ballot"; readonly stampUs: number; readonly ballot: CarriedBallot }
  | { readonly kind: "configured"; readonly config: MembershipConfig }
  /** What the witness is to know of the configuration that this node has. */
  | { readonly kind: "witness-note"; readonly note: WitnessNote }
  /** How this host learns whom it reaches on which network. */
  | { readonly kind: "observes"; readonly observes: readonly Observed[] }
  /** What is wrong with our own sockets; null when nothing is. */
  | { readonly kind: "own-problem"; readonly problem: Reason | null }
  | { readonly kind: "leave" };

export interface StartOptions {
  readonly self: NodeId;
  readonly bootId: string;
  /** From `nextIncarnation`. */
  readonly incarnation: number;
  readonly config: MembershipConfig;
  readonly nowUs: number;
}

/** The state of a process that knows nothing yet, its incarnation to be persisted, a first heartbeat to send. */
export function startMembership(options: StartOptions): Stepped<MembershipState, MembershipEffect> {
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
    partings: [],
    storedConfig: null,
    witnessNote: null,
    waitingBallot: null,
    newestOwnBallot: null,
    lastBallotUs: null,
    ballotSaysLeaving: false,
    lastSentUs: nowUs - config.timing.tokenUs,
    lastProbedUs: nowUs - config.timing.tokenUs,
    lastPublishedUs: nowUs,
    budget: { tokens: SEND_BURST, filledAtUs: nowUs },
    lifts: [],
    ownProblem: null,
    identityProblem: null,
    leaving: false,
    counters: noCounters(),
  };
  const persisted: Outcome = { state: empty, effects: [{ kind: "persist", incarnation }], reasons: [] };
  const configured = andThen(persisted, (state) => onConfigured(state, nowUs, config));
  return stepped(
    andThen(configured, (state) => sendByClock(state, nowUs)),
    nowUs,
  );
}

/** One input. Effects are in the order in which they must be done: persist, send, act. */
export function stepMembership(
  state: MembershipState,
  input: MembershipInput,
  nowUs: number,
): Stepped<MembershipState, MembershipEffect> {
  return stepped(take(state, input, nowUs), nowUs);
}

function stepped(
  { state, effects, reasons }: Outcome,
  nowUs: number,
): Stepped<MembershipState, MembershipEffect> {
  const { health, waitingBallot, config } = state;
  // A ballot that waits for the send budget came after the tick was agreed on.
  const wakeAtUs = waitingBallot === null ? health.nextTickUs : nowUs + config.timing.refillUs;
  return { state, effects, reasons, wakeAtUs };
}

function take(state: MembershipState, input: MembershipInput, nowUs: number): Outcome {
  switch (input.kind) {
    case "tick":
      return onTick(state, nowUs);
    case "datagram": {
      const { envelope, heartbeat, receivedAtUs } = input;
      const received = onDatagram(state, nowUs, receivedAtUs, envelope, heartbeat);
      const judged = andThen(received, (now) => judgeOne(now, envelope.node, nowUs));
      return withLaterLook(publishNews(judged, nowUs, envelope.node));
    }
    case "probe":
      return unchanged(onProbe(state, input.receivedAtUs, input.envelope, input.device));
    case "refused":
      return unchanged(onRefused(state, nowUs, input.node, input.code));
    case "ballot":
      return onBallot(state, nowUs, input.stampUs, input.ballot);
    case "configured":
      return onConfigured(state, nowUs, input.config);
    case "witness-note": {
      const { witnessNote: known } = state;
      const isKnown = known !== null && compareConfigRefs(known.ref, input.note.ref) === 0;
      return unchanged(isKnown ? state : { ...state, witnessNote: { ...input.note, sinceUs: nowUs } });
    }
    case "observes":
      return sameWays(state.observes, input.observes)
        ? unchanged(state)
        : unchanged({ ...state, observes: input.observes, observesSinceUs: nowUs });
    case "own-problem":
      return judgeAll({ ...state, ownProblem: input.problem }, nowUs);
    case "leave":
      return onLeave(state, nowUs);
    default:
      return assertNever(input);
  }
}

/** What came in moves limits away, and the agreed look at the clock with them: an idle process is not woken for it. */
function withLaterLook(outcome: Outcome): Outcome {
  const { state } = outcome;
  const laterUs = nextTickUs(state, state.health.lastTickUs);
  if (laterUs <= state.health.nextTickUs) return outcome;
  return { ...outcome, state: { ...state, health: { ...state.health, nextTickUs: laterUs } } };
}

function onTick(state: MembershipState, nowUs: number): Outcome {
  const { health, lateUs } = tickHealth(state.health, nowUs, state.config.timing);
  const ticked: Outcome =
    lateUs === 0
      ? unchanged({ ...state, health })
      : {
          state: counted({ ...state, health }, "loop_late"),
          effects: [],
          reasons: [
            {
              code: "own-loop-late",
              message:
                "Quorate could not run for a moment on this host (busy or paused). Silence of other nodes in that time is not counted.",
              facts: { lateMs: Math.round(lateUs / 1000), patience: Math.round(health.patience * 100) / 100 },
            },
          ],
        };
  const sent = andThen(ticked, (now) => sendByClock(forgetOld(now, nowUs), nowUs));
  const judged = andThen(sent, (now) => judgeAll(now, nowUs));
  const next = { ...judged.state.health, nextTickUs: nextTickUs(judged.state, nowUs) };
  return { ...judged, state: { ...judged.state, health: next } };
}

/** Another machine with our id that has not contradicted us for 60 T is gone. */
function forgetOld(state: MembershipState, nowUs: number): MembershipState {
  const newest = state.lifts.at(-1);
  if (newest === undefined || nowUs - newest <= state.config.timing.memoryUs) return state;
  return { ...state, lifts: [], identityProblem: null };
}

function onRefused(state: MembershipState, nowUs: number, node: NodeId, code: string): MembershipState {
  const peer = state.peers.find((candidate) => candidate.node === node);
  return peer === undefined ? state : replaced(state, { ...peer, refused: { code, atUs: nowUs } });
}

/** Peers that stay keep all that is known of them; a ring that is new to a peer starts unheard. */
function onConfigured(state: MembershipState, nowUs: number, config: MembershipConfig): Outcome {
  const peers = config.peers.map(({ node, rings }): PeerRecord => {
    const known = state.peers.find((peer) => peer.node === node) ?? strangerAt(state, node, nowUs);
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
  const next = { ...state, config, peers, health: withoutOldSilence(state, config) };
  const judged = andThen(unchanged(next), (now) => judgeEach(now, nowUs));
  return andThen(judged, (now) => publish(now, nowUs));
}

/** With a shorter token: peers go on at the old pace until they have it too, and that is no silence yet. */
function withoutOldSilence({ config: before, health }: MembershipState, config: MembershipConfig): OwnHealth {
  if (config.timing.tokenUs >= before.timing.tokenUs) return health;
  return { ...health, blindUs: health.blindUs + before.timing.suspectUs - config.timing.suspectUs };
}

function strangerAt(state: MembershipState, node: NodeId, nowUs: number): PeerRecord {
  return {
    node,
    state: "suspect",
    sinceUs: nowUs,
    reason: { code: "not-heard-yet", message: `Node ${node} has not been heard yet.`, facts: { node } },
    watched: { atUs: nowUs, blindUs: state.health.blindUs },
    notJoinedSinceUs: nowUs,
    incarnation: null,
    bootId: null,
    lastHeardUs: null,
    saidGoodbye: false,
    newestBallot: null,
    config: null,
    hears: [],
    observes: [],
    observesSinceUs: nowUs,
    probes: [],
    losses: [],
    refused: null,
    links: [],
    told: null,
  };
}

function judgeAll(state: MembershipState, nowUs: number): Outcome {
  const judged = andThen(judgeEach(state, nowUs), (now) => judgeNetworks(now, nowUs));
  return publishNews(judged, nowUs);
}

function judgeEach(state: MembershipState, nowUs: number): Outcome {
  let outcome = unchanged(state);
  for (const { node } of state.peers) outcome = andThen(outcome, (now) => judgeOne(now, node, nowUs));
  return outcome;
}

/** Losses remembered per peer: enough to tell flapping from an accident. */
const LOSSES_MAX = 16;

function judgeOne(state: MembershipState, node: NodeId, nowUs: number): Outcome {
  const peer = state.peers.find((candidate) => candidate.node === node);
  if (peer === undefined) return unchanged(state);
  if (isJoinedAsBefore(state, peer, nowUs)) return unchanged(state);
  return andThen(judgeLinks(state, peer, nowUs), (now) => judgeState(now, node, nowUs));
}

function judgeLinks(state: MembershipState, peer: PeerRecord, nowUs: number): Outcome {
  const effects: MembershipEffect[] = [];
  const links = peer.links.map((link) => {
    const { hears, heard } = judgeLink(state, link, nowUs);
    const up = hears && heard;
    if (up === link.up) return link;
    effects.push({
      kind: "link-changed",
      node: peer.node,
      ring: link.ring,
      up,
      reason: linkReason(peer, link, hears, heard),
    });
    return { ...link, up };
  });
  return effects.length === 0
    ? unchanged(state)
    : { state: replaced(state, { ...peer, links }), effects, reasons: [] };
}

function linkReason(peer: PeerRecord, link: LinkState, hears: boolean, heard: boolean): Reason {
  const { node } = peer;
  const { ring } = link;
  const say = (code: string, message: string): Reason => ({
    code,
    message,
    facts: { node, ring, hears, heard },
  });
  if (hears && heard) return say("link-both-ways", `Ring ${ring} to node ${node} works in both directions.`);
  if (hears)
    return say(
      "link-not-heard-by-peer",
      `Node ${node} is heard on ring ${ring}, but does not hear this node there.`,
    );
  return say("link-silent", `Node ${node} is not heard on ring ${ring}.`);
}

function judgeState(state: MembershipState, node: NodeId, nowUs: number): Outcome {
  const peer = state.peers.find((candidate) => candidate.node === node);
  if (peer === undefined) return unchanged(state);
  const verdict = judgePeer(state, peer, nowUs);
  if (verdict.state === peer.state) {
    return verdict.reason.message === peer.reason.message
      ? unchanged(state)
      : unchanged(replaced(state, { ...peer, reason: verdict.reason }));
  }
  const lost = peer.state === "joined" && verdict.state !== "left";
  const next: PeerRecord = {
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
  const effects: MembershipEffect[] = [
    { kind: "peer-changed", node, old: peer.state, new: verdict.state, reason: verdict.reason },
  ];
  let changed = counted(replaced(state, next), "transitions");
  const outageUs = peer.notJoinedSinceUs === null ? 0 : nowUs - peer.notJoinedSinceUs;
  if (verdict.state === "joined" && outageUs > state.config.timing.tokenUs) {
    effects.push({ kind: "break-route", node });
    changed = counted(changed, "routes_broken");
  }
  return { state: changed, effects, reasons: [verdict.reason] };
}

/** Tells the other services at once what is news, and everything again each T. */
function publishNews(outcome: Outcome, nowUs: number, only?: NodeId): Outcome {
  const { state } = outcome;
  const due = nowUs - state.lastPublishedUs >= state.config.timing.publishUs;
  const news =
    due ||
    outcome.effects.some(({ kind }) => kind === "reach-changed") ||
    state.peers.some((peer) => (only === undefined || only === peer.node) && isNews(state, peer, nowUs));
  return news ? andThen(outcome, (now) => publish(now, nowUs)) : outcome;
}
