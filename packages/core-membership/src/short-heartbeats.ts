/** Short heartbeats, whose size and cost do not grow with the cluster (ADR 72). */
import type { CarriedShortForm, CarriedVoterState, NodeId } from "@quorate/contracts";
import type { HeardRest, Heartbeat, Observation, OwnPart, ShortHeartbeats } from "./heartbeat.ts";
import type { MembershipState } from "./state.ts";

/**
 * Whether this node asks for short heartbeats. An evaluator that has fallen silent may be replaced by that of an
 * earlier release, which as master waits for voter states before it sends one.
 */
export function readsShort(state: MembershipState, nowUs: number): boolean {
  const { isShortFormKnown, lastVoterStateUs, config } = state;
  return isShortFormKnown && lastVoterStateUs !== null && nowUs - lastVoterStateUs <= config.timing.onTimeUs;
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
  const rest = restOf(state, (node, linkCount) => {
    const links = hearsOf.get(node)?.links ?? [];
    return links.length < linkCount ? Infinity : Math.max(0, ...links.map(({ ageUs }) => ageUs));
  });
  const shared: Heartbeat = {
    ...whole,
    hears: whole.hears.filter(({ node }) => rest.except.includes(node)),
    networks: whole.networks?.map((observation) => shortObservation(state, observation)),
    ballot: { ...voterState, text: form.text },
    short: { isUrgent: form.isUrgent, rest },
  };
  return { shared, parts };
}

function shortObservation(state: MembershipState, observation: Observation): Observation {
  if ("ring" in observation) return observation;
  const ages = new Map(observation.hears.map(({ node, ageUs }) => [node, ageUs]));
  const rest = restOf(state, (node) => ages.get(node) ?? Infinity);
  return { ...observation, hears: observation.hears.filter(({ node }) => rest.except.includes(node)), rest };
}

function restOf(state: MembershipState, ageOf: (node: NodeId, linkCount: number) => number): HeardRest {
  const except: NodeId[] = [];
  let oldestUs = 0;
  for (const { node, links } of state.peers) {
    const ageUs = ageOf(node, links.length);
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
export function ageInRest(rest: HeardRest | null | undefined, node: NodeId): number {
  return rest == null || rest.except.includes(node) ? Infinity : rest.ageUs;
}
