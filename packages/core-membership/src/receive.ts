import type { CarriedVoterState, NodeId } from "@quorate/contracts";
import type { Envelope, Hears, Heartbeat } from "./heartbeat.ts";
import { liftedIncarnation } from "./incarnation.ts";
import { earliestArrivalUs } from "./own-health.ts";
import { publish } from "./publish.ts";
import { sameWays } from "./probes.ts";
import { accept, EMPTY_WINDOW, isFresh } from "./replay-window.ts";
import { answerAtOnce, isNewerVoterState } from "./send.ts";
import type { CounterName, Instant, LinkState, MembershipState, PeerRecord } from "./state.ts";
import { replacePeer, type Turn } from "./turn.ts";

/*
 * Reading what came: what may be opened at all, what it says of links and incarnations, which ballot is new.
 */

/**
 * What the clear part of a datagram already forbids, before anything is spent on opening it; null: go on.
 *
 * Replays: within an incarnation a counter is accepted once per ring. A recorded older incarnation is refused
 * while a newer one is known. After our own restart nothing is known and the newest wins: until the first
 * real heartbeat (T/10) a recording may pose as the peer. It can do little. It names an earlier incarnation
 * of ours, so it never makes a peer joined; it cannot acknowledge a ballot of ours that is younger than the
 * recording, so it extends no lease; the ballots in it are named by boot and time, and an evaluator that
 * knows a newer one ignores them, while one that knows none at most keeps a promise for longer.
 */
export function evaluateEnvelope(state: MembershipState, envelope: Envelope): CounterName | null {
  if (envelope.node === state.self) return "refused_own_node";
  const peer = state.peers.find((candidate) => candidate.node === envelope.node);
  if (peer === undefined) return "refused_unknown_node";
  const link = peer.links.find((candidate) => candidate.ring === envelope.ring);
  if (link === undefined) return "refused_unknown_ring";
  if (peer.incarnation === null || envelope.incarnation > peer.incarnation) return null;
  if (envelope.incarnation < peer.incarnation) return "refused_stale_incarnation";
  if (peer.saidGoodbye) return "refused_after_goodbye";
  return isFresh(link.window, envelope.counter) ? null : "refused_replayed";
}

/** An opened and authenticated heartbeat. Its peer is to be judged anew afterwards. */
export function onDatagram(turn: Turn, receivedAtUs: number, envelope: Envelope, heartbeat: Heartbeat): void {
  const { state, nowUs } = turn;
  const refusal = evaluateEnvelope(state, envelope);
  if (refusal !== null) state.counters[refusal] += 1;
  const known = state.peers.find((peer) => peer.node === envelope.node);
  if (refusal !== null || known === undefined) return;
  const restarted = known.incarnation !== envelope.incarnation;
  if (!restarted && known.bootId !== heartbeat.bootId) {
    state.counters.refused_boot_mismatch += 1;
    return;
  }
  const greeted = restarted ? withNewIncarnation(state, known, heartbeat, nowUs) : known;
  const about = heartbeat.hears.find((hears) => hears.node === state.self);
  const voterState = newVoterStateOf(turn, greeted, heartbeat);
  const peer = withHeartbeat(state, greeted, {
    receivedAtUs,
    envelope,
    heartbeat,
    about,
    ballot: voterState,
  });
  replacePeer(state, peer);
  state.counters.heartbeats_accepted += 1;
  if (restarted && known.incarnation !== null) state.counters.peer_restarts += 1;

  // Since when its sender is joined says what a ballot is worth: where that begins anew, it is told before the ballot.
  if (peer.sinceUs !== greeted.sinceUs) publish(turn);
  if (voterState !== null) {
    const message = { stampUs: nowUs, receivedAtUs, from: peer.node, ballot: voterState };
    turn.effects.push({ kind: "publish-heard", message });
  }
  if (about !== undefined && about.incarnation > state.incarnation)
    liftAbove(turn, about.incarnation, heartbeat.node);
  if (restarted && !heartbeat.goodbye) answerAtOnce(turn);
}

function withNewIncarnation(
  state: MembershipState,
  peer: PeerRecord,
  heartbeat: Heartbeat,
  nowUs: number,
): PeerRecord {
  const sameBoot = peer.bootId === heartbeat.bootId;
  return {
    ...peer,
    incarnation: heartbeat.incarnation,
    bootId: heartbeat.bootId,
    saidGoodbye: false,
    newestVoterState: sameBoot ? peer.newestVoterState : null,
    hears: [],
    probes: peer.probes.map((probe) => ({ ...probe, window: EMPTY_WINDOW })),
    watched: { atUs: nowUs, blindUs: state.health.blindUs },
    // After a reboot or a goodbye the old TCP routes are gone by themselves: nothing to break.
    notJoinedSinceUs:
      peer.notJoinedSinceUs !== null && (!sameBoot || peer.saidGoodbye) ? nowUs : peer.notJoinedSinceUs,
    links: peer.links.map((link) => ({
      ...link,
      // What another boot confirmed says nothing of this one.
      confirmed: sameBoot ? link.confirmed : null,
      window: EMPTY_WINDOW,
    })),
  };
}

interface Arrival {
  /** When it was read. */
  readonly receivedAtUs: number;
  readonly envelope: Envelope;
  readonly heartbeat: Heartbeat;
  /** What it says of this node. */
  readonly about: Hears | undefined;
  /** Null unless it is new. */
  readonly ballot: CarriedVoterState | null;
}

function withHeartbeat(
  state: MembershipState,
  peer: PeerRecord,
  { receivedAtUs, envelope, heartbeat, about, ballot: voterState }: Arrival,
): PeerRecord {
  const { blindUs } = state.health;
  // The time to which it proves that its sender was heard.
  const cameAtUs = earliestArrivalUs(state.health, state.config.timing, receivedAtUs);
  const confirmations = about?.incarnation === state.incarnation ? about.links : [];
  const links = peer.links.map(({ ring, heard, confirmed, window, up }): LinkState => {
    const isHere = ring === envelope.ring;
    const said = confirmations.find((candidate) => candidate.ring === ring);
    return {
      ring,
      heard: isHere ? later(heard, cameAtUs, blindUs) : heard,
      confirmed:
        said === undefined ? confirmed : later(confirmed, cameAtUs - Math.max(0, said.ageUs), blindUs),
      window: isHere ? accept(window, envelope.counter) : window,
      up,
    };
  });
  const observes = heartbeat.networks ?? [];
  const cameBack = peer.state === "failed" || peer.state === "left";
  return {
    ...peer,
    links,
    sinceUs: wasBroken(state, peer, links, cameAtUs) ? receivedAtUs : peer.sinceUs,
    watched: cameBack ? { atUs: receivedAtUs, blindUs } : peer.watched,
    lastHeardUs: Math.max(peer.lastHeardUs ?? cameAtUs, cameAtUs),
    saidGoodbye: peer.saidGoodbye || heartbeat.goodbye,
    newestVoterState: voterState?.name ?? peer.newestVoterState,
    config: heartbeat.config ?? peer.config,
    hears: heartbeat.hears,
    observes,
    observesSinceUs: sameWays(peer.observes, observes) ? peer.observesSinceUs : receivedAtUs,
  };
}

/**
 * Whether a joined peer was silent for a token, in either direction, and our patience did not hold that against it:
 * it is joined since now. A node that was removed comes back only when joined for a token, and patience must not
 * shorten that.
 */
function wasBroken(
  state: MembershipState,
  peer: PeerRecord,
  links: readonly LinkState[],
  cameAtUs: number,
): boolean {
  if (peer.state !== "joined") return false;
  const unheardUs = cameAtUs - (peer.lastHeardUs ?? cameAtUs);
  const unconfirmedUs = confirmedUs(links) - confirmedUs(peer.links);
  return Math.max(unheardUs, unconfirmedUs) > state.config.timing.tokenUs;
}

function confirmedUs(links: readonly LinkState[]): number {
  let newestUs = -Infinity;
  for (const { confirmed } of links) newestUs = Math.max(newestUs, confirmed?.atUs ?? 0);
  return newestUs;
}

function later(known: Instant | null, atUs: number, blindUs: number): Instant {
  return known === null || atUs > known.atUs ? { atUs, blindUs } : known;
}

/** The ballot to pass on, if it was never passed on before: over two rings, or doubled, it comes once. */
function newVoterStateOf(
  { state }: Turn,
  peer: PeerRecord,
  { ballot: voterState, bootId }: Heartbeat,
): CarriedVoterState | null {
  const { counters } = state;
  if (voterState === null) return null;
  if (voterState.node !== peer.node || voterState.name.bootId !== bootId) counters.ballots_refused += 1;
  else if (!isNewerVoterState(voterState.name, peer.newestVoterState)) counters.ballots_repeated += 1;
  else {
    counters.ballots_heard += 1;
    return voterState;
  }
  return null;
}

/** Lifting more often than this within 60 T means that two machines use one node id. */
const LIFTS_MAX = 3;

/**
 * A peer knows a higher incarnation of this node than its own: the state was lost and the clock went back, so
 * everybody refuses us as stale. Lift ours above it; it was said in an authenticated, fresh heartbeat.
 */
function liftAbove(turn: Turn, known: number, witness: NodeId): void {
  const { state, nowUs } = turn;
  const lifts = state.lifts.filter((atUs) => nowUs - atUs <= state.config.timing.memoryUs);
  const lifted = liftedIncarnation(known, nowUs);
  if (lifts.length >= LIFTS_MAX || lifted === null) return noteDuplicateNode(turn, witness, known);
  turn.effects.push({ kind: "persist", incarnation: lifted });
  turn.reasons.push({
    code: "incarnation-lifted",
    message: `Node ${witness} ignored this node's heartbeats as outdated, because this host's clock was set back and its stored state was lost. That is corrected now.`,
    facts: { known, own: state.incarnation, lifted },
  });
  state.incarnation = lifted;
  state.lifts = [...lifts, nowUs];
  state.counters.incarnation_lifted += 1;
  answerAtOnce(turn);
}

function noteDuplicateNode({ state, reasons }: Turn, witness: NodeId, known: number): void {
  if (state.identityProblem !== null) return;
  state.identityProblem = {
    code: "duplicate-node-id",
    message: `Another host also uses node id ${state.self}. Give every node its own id.`,
    facts: { node: state.self, witness, known, own: state.incarnation },
  };
  reasons.push(state.identityProblem);
}
