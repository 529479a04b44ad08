import type { NodeId, Peer } from "@quorate/contracts";

/**
 * For each other node, the ring over which its message server is dialled, and since when a lower ring has been working.
 */
export type RouteRings = ReadonlyMap<NodeId, { readonly ring: number; readonly lowerSinceUs: number | null }>;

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
  const rings = new Map<NodeId, { ring: number; lowerSinceUs: number | null }>();
  for (const { node, links } of peers) {
    const known = before.get(node);
    const alive = links.filter(({ hears, heard }) => hears && heard).map(({ ring }) => ring);
    const lowest = Math.min(...alive);
    if (alive.length === 0 || lowest === known?.ring) {
      rings.set(node, { ring: known?.ring ?? 0, lowerSinceUs: null });
    } else if (known !== undefined && lowest < known.ring && alive.includes(known.ring)) {
      const sinceUs = known.lowerSinceUs ?? nowUs;
      const isSteady = nowUs - sinceUs >= STEADY_US;
      rings.set(node, isSteady ? { ring: lowest, lowerSinceUs: null } : { ...known, lowerSinceUs: sinceUs });
    } else rings.set(node, { ring: lowest, lowerSinceUs: null });
  }
  return rings;
}
