import type { NodeId, Peer } from "@quorate/contracts";

interface RouteRing {
  /** The ring over which the other node's message server is dialled. */
  readonly ring: number;
  /** Since when a lower ring has been working. */
  readonly lowerSinceUs: number | null;
  /** The rings that worked when any last did. */
  readonly working: readonly number[];
}

export type RouteRings = ReadonlyMap<NodeId, RouteRing>;

const AT_START: RouteRing = { ring: 0, lowerSinceUs: null, working: [] };

/**
 * How long a lower ring must work before the route returns to it. A flapping link would otherwise interrupt the bus
 * each time.
 */
const STEADY_US = 10_000_000;

/**
 * Routes the bus over the lowest ring on which heartbeats pass both ways. A route leaves a working ring for a lower one
 * only when that has been stable for a while, and stays where it is while no ring works.
 */
export function chooseRings(before: RouteRings, peers: readonly Peer[], nowUs: number): RouteRings {
  return new Map(
    peers.map((peer) => [peer.node, chooseRing(before.get(peer.node) ?? AT_START, peer, nowUs)]),
  );
}

function chooseRing(known: RouteRing, { links }: Peer, nowUs: number): RouteRing {
  const working = links.filter(({ hears, heard }) => hears && heard).map(({ ring }) => ring);
  if (working.length === 0) return { ...known, lowerSinceUs: null };
  const lowest = Math.min(...working);
  const lowerSinceUs = known.lowerSinceUs ?? nowUs;
  const stays = lowest < known.ring && working.includes(known.ring) && nowUs - lowerSinceUs < STEADY_US;
  return stays ? { ring: known.ring, lowerSinceUs, working } : { ring: lowest, lowerSinceUs: null, working };
}

/**
 * Returns the rings on which a connection to the node must be reset: the one that is no longer dialled, and each that
 * has failed. Both nodes dial, and the first connection wins, so it may be on a ring that this node did not choose.
 */
export function ringsToReset(before: RouteRings, now: RouteRings, node: NodeId): number[] {
  const [old, next] = [before.get(node) ?? AT_START, now.get(node) ?? AT_START];
  const failed = old.working.filter((ring) => !next.working.includes(ring));
  return [...new Set(old.ring === next.ring ? failed : [old.ring, ...failed])];
}
