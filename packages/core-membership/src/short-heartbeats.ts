/** Short heartbeats, which leave out what their receiver knows or does not read (ADR 72). */
import type { CarriedShortForm, CarriedVoterState, NodeId } from "@quorate/contracts";
import type { HeardRest, Heartbeat, Observation, OwnPart, ShortHeartbeats } from "./heartbeat.ts";
import { TIMEOUT_MULTIPLIER_MAX } from "./own-health.ts";
import type { MembershipState } from "./state.ts";

/**
 * Whether this node asks for short heartbeats. It does not while its evaluator is silent, because the next evaluator
 * may have lost the view, which a short voter state only names.
 */
export function readsShort(state: MembershipState, nowUs: number): boolean {
  const { lastVoterStateUs, config } = state;
  return lastVoterStateUs !== null && nowUs - lastVoterStateUs <= config.timing.onTimeUs;
}

/** The short heartbeats for the joined peers that ask for them and know the view. Null if there is no such peer. */
export function shortHeartbeatsOf(
  state: MembershipState,
  whole: Heartbeat,
  voterState: CarriedVoterState,
  form: CarriedShortForm,
): ShortHeartbeats | null {
  const { peers, config } = state;
  const echoes = new Map(form.echoes.map(({ node, text }) => [node, text]));
  const hearsOf = new Map(whole.hears.map((hears) => [hears.node, hears]));
  const parts: OwnPart[] = [];
  for (const peer of peers) {
    const [hears, echo] = [hearsOf.get(peer.node), echoes.get(peer.node)];
    if (peer.state === "joined" && peer.readsShort && hears !== undefined && echo !== undefined)
      parts.push({ hears, echo });
  }
  // A multicast datagram reaches all peers, so all must be able to read it.
  if (parts.length === 0 || (config.isMulticast && parts.length < peers.length)) return null;
  const rings = new Set(whole.hears.flatMap(({ links }) => links.map(({ ring }) => ring)));
  const rest = [...rings].map((ring) => {
    const ageOf = (node: NodeId) => hearsOf.get(node)?.links.find((link) => link.ring === ring)?.ageUs;
    return { ring, ...restOf(state, ageOf) };
  });
  const isLate = lateTest(state);
  const shared: Heartbeat = {
    ...whole,
    hears: whole.hears
      .filter(({ links }) => links.some(isLate))
      .map((hears) => ({ ...hears, links: hears.links.filter(isLate) })),
    networks: whole.networks?.map((observation) => shortObservation(state, observation)),
    ballot: { ...voterState, text: form.text },
    short: { isUrgent: form.isUrgent, rest },
  };
  return { shared, parts };
}

function shortObservation(state: MembershipState, observation: Observation): Observation {
  if ("ring" in observation) return observation;
  const ages = new Map(observation.hears.map(({ node, ageUs }) => [node, ageUs]));
  const rest = restOf(state, (node) => ages.get(node));
  return { ...observation, hears: observation.hears.filter(lateTest(state)), rest };
}

/** Tests whether an age is neither on time nor beyond the longest timeout of any receiver. */
function lateTest({ config: { timing } }: MembershipState): (entry: { ageUs: number }) => boolean {
  return ({ ageUs }) => ageUs > timing.onTimeUs && ageUs <= timing.deadUs * TIMEOUT_MULTIPLIER_MAX;
}

function restOf(state: MembershipState, ageOf: (node: NodeId) => number | undefined): HeardRest {
  const except: NodeId[] = [];
  let oldestUs = 0;
  for (const { node } of state.peers) {
    const ageUs = ageOf(node) ?? Infinity;
    if (ageUs > state.config.timing.onTimeUs) except.push(node);
    else oldestUs = Math.max(oldestUs, ageUs);
  }
  return { ageUs: oldestUs, except };
}

/** The short heartbeat as one receiver reads it. */
export function withOwnPart(shared: Heartbeat, { hears, echo }: OwnPart): Heartbeat {
  return { ...shared, hears: [hears, ...shared.hears], echo };
}

/** How long ago, at most, the sender of a short heartbeat heard a node for which it has no entry. */
export function ageInRest(rest: HeardRest | undefined, node: NodeId): number {
  return rest === undefined || rest.except.includes(node) ? Infinity : rest.ageUs;
}
