import type { CarriedVoterState, NodeId } from "@quorate/contracts";
import type { Envelope, Hears, Heartbeat } from "./heartbeat.ts";
import { addToBatch, publishBatch } from "./heard-batch.ts";
import { raisedIncarnation } from "./incarnation.ts";
import { earliestArrivalUs } from "./own-health.ts";
import { publish } from "./publish.ts";
import { sameMethods } from "./probes.ts";
import { accept, EMPTY_WINDOW, isFresh } from "./replay-window.ts";
import { answerAtOnce, isNewerVoterState } from "./send.ts";
import type { CounterName, Instant, LinkState, MembershipState, PeerRecord } from "./state.ts";
import { replacePeer, type StepContext } from "./context.ts";

/**
 * Handles incoming heartbeats: which may be decrypted, what they show about links and incarnations, and which voter
 * states are new.
 */

/**
 * Checks a datagram's clear-text header before any work is spent on decrypting it. Returns the refusal, or null to
 * continue.
 *
 * Against replays, a counter is accepted once per incarnation and ring, and an older incarnation is refused while a
 * newer one is known. After this node restarts it knows none, so a replay can pose as the peer until the first real
 * heartbeat (T/10). That does little harm. The replay names an earlier incarnation of this node, so it never makes the
 * peer joined. It cannot acknowledge a voter state that is newer than itself, so it extends no lease. Its own voter
 * state is named by boot and time: an evaluator that knows a newer one ignores it, and one that knows none at most
 * keeps a promise for longer.
 */
export function evaluateEnvelope(state: MembershipState, envelope: Envelope): CounterName | null {
  if (envelope.node === state.self) return "refused_own_node";
  const peer = state.peers.find((candidate) => candidate.node === envelope.node);
  if (peer === undefined) return "refused_unknown_node";
  const link = peer.links.find((candidate) => candidate.ring === envelope.ring);
  if (link === undefined) return "refused_unknown_ring";
  if (peer.incarnation === null || envelope.incarnation > peer.incarnation) return null;
  if (envelope.incarnation < peer.incarnation) return "refused_stale_incarnation";
  if (peer.sentGoodbye) return "refused_after_goodbye";
  return isFresh(link.window, envelope.counter) ? null : "refused_replayed";
}

/** Handles a decrypted and authenticated heartbeat. The caller must re-evaluate the peer afterwards. */
export function onDatagram(
  context: StepContext,
  receivedAtUs: number,
  envelope: Envelope,
  heartbeat: Heartbeat,
): void {
  const { state, nowUs } = context;
  const refusal = evaluateEnvelope(state, envelope);
  if (refusal !== null) state.counters[refusal] += 1;
  const known = state.peers.find((peer) => peer.node === envelope.node);
  if (refusal !== null || known === undefined) return;
  if (state.isWithdrawn === true) {
    if (envelope.ring !== known.links[0]?.ring) return;
    state.isWithdrawn = false;
  }
  const restarted = known.incarnation !== envelope.incarnation;
  if (!restarted && known.bootId !== heartbeat.bootId) {
    state.counters.refused_boot_mismatch += 1;
    return;
  }
  const greeted = restarted ? withNewIncarnation(state, known, heartbeat, nowUs) : known;
  const about = heartbeat.hears.find((hears) => hears.node === state.self);
  const voterState = newVoterStateOf(context, greeted, heartbeat);
  const peer = withHeartbeat(state, greeted, {
    receivedAtUs,
    envelope,
    heartbeat,
    about,
    ballot: voterState,
  });
  replacePeer(state, peer);
  state.counters.heartbeats_accepted += 1;
  if (heartbeat.short !== undefined) state.counters.heartbeats_accepted_short += 1;
  if (restarted && known.incarnation !== null) state.counters.peer_restarts += 1;

  // The evaluator needs to know since when the sender is joined, so a change of that is published before the voter
  // state.
  if (peer.sinceUs !== greeted.sinceUs) publish(context);
  if (voterState !== null) passOn(context, heartbeat, voterState, receivedAtUs, peer.sinceUs);
  if (about !== undefined && about.incarnation > state.incarnation)
    raiseIncarnationAbove(context, about.incarnation, heartbeat.node);
  if (restarted && !heartbeat.goodbye) answerAtOnce(context);
}

function passOn(
  context: StepContext,
  { node, short, echo }: Heartbeat,
  voterState: CarriedVoterState,
  receivedAtUs: number,
  stateSinceUs: number,
): void {
  if (short !== undefined && echo !== undefined)
    return addToBatch(context, { receivedAtUs, ballot: voterState, echo, stateSinceUs }, short.isUrgent);
  publishBatch(context);
  const message = { stampUs: context.nowUs, receivedAtUs, from: node, ballot: voterState, stateSinceUs };
  context.effects.push({ kind: "publish-heard", message });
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
    sentGoodbye: false,
    newestVoterState: sameBoot ? peer.newestVoterState : null,
    hears: [],
    probes: peer.probes.map((probe) => ({ ...probe, window: EMPTY_WINDOW })),
    watched: { atUs: nowUs, blindUs: state.health.blindUs },
    // After a reboot or a goodbye the old TCP routes are already gone, so the outage does not call for resetting them.
    notJoinedSinceUs:
      peer.notJoinedSinceUs !== null && (!sameBoot || peer.sentGoodbye) ? nowUs : peer.notJoinedSinceUs,
    links: peer.links.map((link) => ({
      ...link,
      // A confirmation from an earlier boot proves nothing about this one.
      confirmed: sameBoot ? link.confirmed : null,
      window: EMPTY_WINDOW,
    })),
  };
}

interface Arrival {
  /** When the datagram was read from the socket. */
  readonly receivedAtUs: number;
  readonly envelope: Envelope;
  readonly heartbeat: Heartbeat;
  /** What the sender reports to have heard from this node. */
  readonly about: Hears | undefined;
  /** The voter state, if it is new. */
  readonly ballot: CarriedVoterState | null;
}

function withHeartbeat(
  state: MembershipState,
  peer: PeerRecord,
  { receivedAtUs, envelope, heartbeat, about, ballot: voterState }: Arrival,
): PeerRecord {
  const { blindUs } = state.health;
  // The datagram proves that its sender was heard at this instant, and no later.
  const cameAtUs = earliestArrivalUs(state.health, state.config.timing, receivedAtUs);
  const confirmations = about?.incarnation === state.incarnation ? about.links : [];
  const links = peer.links.map(({ ring, heard, confirmed, window, up }): LinkState => {
    const isHere = ring === envelope.ring;
    const confirmation = confirmations.find((candidate) => candidate.ring === ring);
    return {
      ring,
      heard: isHere ? later(heard, cameAtUs, blindUs) : heard,
      confirmed:
        confirmation === undefined
          ? confirmed
          : later(confirmed, cameAtUs - Math.max(0, confirmation.ageUs), blindUs),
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
    sentGoodbye: peer.sentGoodbye || heartbeat.goodbye,
    newestVoterState: voterState?.name ?? peer.newestVoterState,
    config: heartbeat.config ?? peer.config,
    hears: heartbeat.hears,
    hearsRest: heartbeat.short?.rest ?? [],
    readsShort: heartbeat.readsShort === true,
    observes,
    observesSinceUs: sameMethods(peer.observes, observes) ? peer.observesSinceUs : receivedAtUs,
  };
}

/**
 * Whether a joined peer was silent for a token in either direction, and stayed joined only because the timeouts were
 * stretched. It then counts as joined from now. A removed node may return only after it has been joined for a token,
 * and stretched timeouts must not shorten that wait.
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

/** The voter state to pass on, if it is new. One that arrives on two rings or as a duplicate is passed on once. */
function newVoterStateOf(
  { state }: StepContext,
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

/** A need to raise the incarnation more often than this within 60 T means that two hosts use the same node id. */
const RAISES_MAX = 3;

/**
 * Raises this node's incarnation above a higher one that a peer knows for it. That happens when the state was lost and
 * the clock was set back, and the peers then refuse this node as stale. The number can be trusted, because it came in a
 * fresh, authenticated heartbeat.
 */
function raiseIncarnationAbove(context: StepContext, known: number, reporter: NodeId): void {
  const { state, nowUs } = context;
  const raises = state.raises.filter((atUs) => nowUs - atUs <= state.config.timing.memoryUs);
  const lifted = raisedIncarnation(known, nowUs);
  if (raises.length >= RAISES_MAX || lifted === null) return noteDuplicateNode(context, reporter, known);
  context.effects.push({ kind: "persist", incarnation: lifted });
  context.reasons.push({
    code: "incarnation-lifted",
    message: `Node ${reporter} ignored this node's heartbeats as outdated, because this host's clock was set back and its stored state was lost. That is corrected now.`,
    facts: { known, own: state.incarnation, lifted },
  });
  state.incarnation = lifted;
  state.raises = [...raises, nowUs];
  state.counters.incarnation_lifted += 1;
  answerAtOnce(context);
}

function noteDuplicateNode({ state, reasons }: StepContext, reporter: NodeId, known: number): void {
  if (state.identityProblem !== null) return;
  state.identityProblem = {
    code: "duplicate-node-id",
    message: `Another host also uses node id ${state.self}. Give every node its own id.`,
    facts: { node: state.self, witness: reporter, known, own: state.incarnation },
  };
  reasons.push(state.identityProblem);
}
