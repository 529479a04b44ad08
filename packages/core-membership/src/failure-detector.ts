import type { NodeId, PeerState, Reason, ReasonCode } from "@quorate/contracts";
import { ageInRest } from "./short-heartbeats.ts";
import type { Instant, LinkState, MembershipState, PeerRecord } from "./state.ts";

/**
 * The time since `instant` during which this node was listening. A stall of its own loop is not the peer's silence.
 * Time after the last tick counts only until the next tick would be late, so that a process that was frozen does not
 * blame a peer when a datagram or a new configuration reaches it before the tick.
 */
export function silenceSince(instant: Instant, nowUs: number, state: MembershipState): number {
  const { lastTickUs, nextTickUs, blindUs } = state.health;
  const listenedUntilUs = Math.max(lastTickUs, Math.min(nowUs, nextTickUs + state.config.timing.tickUs));
  return Math.max(0, listenedUntilUs - instant.atUs - (blindUs - instant.blindUs));
}

export interface LinkVerdict {
  readonly ring: number;
  readonly hearsUs: number;
  readonly heardUs: number;
  /** For each direction, whether its silence is within the suspect timeout. */
  readonly hears: boolean;
  readonly heard: boolean;
  /**
   * The peer's heartbeats still arrive on time but do not confirm this node's. A dead peer's last confirmation is one
   * heartbeat older than its last datagram and so expires first, which must not be reported as a one-way fault.
   */
  readonly isOneWay: boolean;
}

export function evaluateLink(state: MembershipState, link: LinkState, nowUs: number): LinkVerdict {
  const limitUs = state.config.timing.suspectUs * state.health.timeoutMultiplier;
  const silence = (instant: Instant | null): number =>
    instant === null ? Number.POSITIVE_INFINITY : silenceSince(instant, nowUs, state);
  const hearsUs = silence(link.heard);
  const heardUs = silence(link.confirmed);
  const [hears, heard] = [hearsUs <= limitUs, heardUs <= limitUs];
  const isOneWay = hears && !heard && hearsUs <= limitUs / 2;
  return { ring: link.ring, hearsUs, heardUs, hears, heard, isOneWay };
}

/** The fast path for the usual case: the peer is still joined on the same rings, so no new reason has to be built. */
export function isJoinedAsBefore(state: MembershipState, peer: PeerRecord, nowUs: number): boolean {
  if (peer.state !== "joined" || peer.sentGoodbye) return false;
  let rings = "";
  for (const link of peer.links) {
    const { hears, heard } = evaluateLink(state, link, nowUs);
    if (link.up !== (hears && heard)) return false;
    if (link.up) rings = rings === "" ? `${link.ring}` : `${rings},${link.ring}`;
  }
  return peer.reason.facts?.["rings"] === rings;
}

export interface Verdict {
  readonly state: PeerState;
  readonly reason: Reason;
}

const ms = (us: number): number => Math.round(us / 1000);

/** Determines a peer's state and the reason for it. The first matching rule decides. */
export function evaluatePeer(state: MembershipState, peer: PeerRecord, nowUs: number): Verdict {
  const { timing } = state.config;
  const deadUs = timing.deadUs * state.health.timeoutMultiplier;
  const links = peer.links.map((link) => evaluateLink(state, link, nowUs));
  if (peer.sentGoodbye) return left(peer);
  const working = links.filter((link) => link.hears && link.heard);
  if (working.length > 0) {
    return joined(
      peer,
      working.map((link) => link.ring),
    );
  }
  const hearsUs = Math.min(Number.POSITIVE_INFINITY, ...links.map((link) => link.hearsUs));
  const audible = links.filter((link) => link.hears);
  const watchedUs = silenceSince(peer.watched, nowUs, state);
  if (hearsUs === Number.POSITIVE_INFINITY) {
    return watchedUs > deadUs ? neverHeard(state, peer, nowUs) : awaited(peer);
  }
  if (hearsUs > deadUs) return silent(state, peer, nowUs, hearsUs);
  if (audible.length > 0) {
    const unheardUs = Math.min(watchedUs, ...audible.map((link) => link.heardUs));
    if (unheardUs > deadUs) return unheard(peer, unheardUs);
    if (audible.some((link) => link.isOneWay)) return unanswered(peer);
  }
  return missing(peer, hearsUs);
}

function left(peer: PeerRecord): Verdict {
  return {
    state: "left",
    reason: {
      code: "goodbye",
      message: `Node ${peer.node} was stopped and has left the cluster.`,
      facts: { node: peer.node },
    },
  };
}

function joined(peer: PeerRecord, rings: readonly number[]): Verdict {
  return {
    state: "joined",
    reason: {
      code: "heard-both-ways",
      message: `Node ${peer.node} and this node exchange heartbeats on ring ${rings.join(" and ")}.`,
      facts: { node: peer.node, rings: rings.join(","), ...flapFacts(peer) },
    },
  };
}

function awaited(peer: PeerRecord): Verdict {
  return {
    state: "suspect",
    reason: {
      code: "not-heard-yet",
      message: `Node ${peer.node} has not sent a heartbeat yet.`,
      facts: { node: peer.node },
    },
  };
}

function neverHeard(state: MembershipState, peer: PeerRecord, nowUs: number): Verdict {
  return {
    state: "failed",
    reason: withHints(state, peer, nowUs, "never-heard", `Node ${peer.node} has never sent a heartbeat.`, {}),
  };
}

function silent(state: MembershipState, peer: PeerRecord, nowUs: number, silentUs: number): Verdict {
  return {
    state: "failed",
    reason: withHints(
      state,
      peer,
      nowUs,
      "silent",
      `Node ${peer.node} has been silent for longer than the token of ${ms(state.config.timing.tokenUs)} ms.`,
      {
        silentMs: ms(silentUs),
        patience: Math.round(state.health.timeoutMultiplier * 100) / 100,
        ...flapFacts(peer),
      },
    ),
  };
}

function unheard(peer: PeerRecord, unheardUs: number): Verdict {
  return {
    state: "one-way",
    reason: {
      code: "not-heard-by-peer",
      message: `Node ${peer.node} sends heartbeats, but does not receive those of this node. Check the firewall there and the network in that direction.`,
      facts: { node: peer.node, unheardMs: ms(unheardUs), ...flapFacts(peer) },
    },
  };
}

function unanswered(peer: PeerRecord): Verdict {
  // A peer that returns is heard a moment before it acknowledges.
  const what =
    peer.state === "joined"
      ? "has stopped acknowledging this node's heartbeats"
      : "sends heartbeats, but does not acknowledge those of this node yet";
  return {
    state: "suspect",
    reason: {
      code: "answer-missing",
      message: `Node ${peer.node} ${what}.`,
      facts: { node: peer.node },
    },
  };
}

function missing(peer: PeerRecord, silentUs: number): Verdict {
  return {
    state: "suspect",
    reason: {
      code: "heartbeats-missing",
      message: `Heartbeats of node ${peer.node} are missing.`,
      facts: { node: peer.node, silentMs: ms(silentUs) },
    },
  };
}

/**
 * Three losses within 60 T count as flapping. A smaller count is left out of the facts, where it would only confuse.
 */
const FLAPPING_FROM = 3;

export function isFlapping(peer: PeerRecord): boolean {
  return peer.losses.length >= FLAPPING_FROM;
}

function flapFacts(peer: PeerRecord): Record<string, number> {
  return isFlapping(peer) ? { flaps: peer.losses.length } : {};
}

/**
 * Builds the reason for a silent peer, with hints: a fault of this node, refused datagrams, or peers that still hear
 * it.
 */
function withHints(
  state: MembershipState,
  peer: PeerRecord,
  nowUs: number,
  code: ReasonCode,
  message: string,
  facts: Record<string, string | number>,
): Reason {
  const own = state.ownProblem ?? state.identityProblem;
  if (own !== null) {
    return { code: own.code, message: `${message} ${own.message}`, facts: { ...facts, node: peer.node } };
  }
  const { refused } = peer;
  if (refused !== null && nowUs - refused.atUs <= 10 * state.config.timing.tokenUs) {
    return {
      code,
      message: `${message} Packets with its node id are rejected: ${refused.code}.`,
      facts: { ...facts, node: peer.node, refused: refused.code },
    };
  }
  const observers = heardBy(state, peer.node, nowUs);
  const unless = code === "never-heard" ? "unless they are off, " : "";
  const here = hearsNobody(state, nowUs)
    ? `${message} No other node is reachable either: ${unless}check this node's firewall, cable and switch port.`
    : message;
  return {
    code,
    message:
      observers.length === 0
        ? here
        : `${message} Its heartbeats still reach ${observers.length > 1 ? "nodes" : "node"} ${observers.join(", ")}.`,
    facts: { ...facts, node: peer.node, ...(observers.length > 0 ? { heardBy: observers.join(",") } : {}) },
  };
}

/**
 * Whether this node has several peers and hears none. A fault here is then more likely than the failure of all of them.
 */
function hearsNobody(state: MembershipState, nowUs: number): boolean {
  const isHeard = (peer: PeerRecord) => peer.links.some((link) => evaluateLink(state, link, nowUs).hears);
  return state.peers.length > 1 && !state.peers.some(isHeard);
}

/**
 * The joined peers that have heard `node` within the suspect timeout. That is well after this node last heard it, so a
 * peer that heard it only before it fell silent for everyone is not listed.
 */
function heardBy(state: MembershipState, node: NodeId, nowUs: number): NodeId[] {
  const limitUs = state.config.timing.suspectUs;
  return state.peers
    .filter((peer) => peer.node !== node && peer.state === "joined" && peer.lastHeardUs !== null)
    .filter((peer) => {
      const ages = peer.hears.find((hears) => hears.node === node)?.links.map(({ ageUs }) => ageUs) ?? [];
      return (
        Math.min(...ages, ...peer.hearsRest.map((rest) => ageInRest(rest, node))) +
          nowUs -
          (peer.lastHeardUs ?? 0) <=
        limitUs
      );
    })
    .map((peer) => peer.node);
}
