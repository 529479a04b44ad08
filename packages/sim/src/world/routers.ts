import type { NodeId } from "@quorate/contracts";

/**
 * Models one router next to each host, on the host's side of any partition. Its ARP entry never expires, so it sends
 * traffic for the cluster address to the last announcer that it heard.
 */
export class Neighbours {
  private readonly known = new Map<NodeId, NodeId | "stranger">();
  /** The routers that missed an announcement and have heard none since. */
  private readonly missed = new Set<NodeId>();

  /**
   * Delivers an announcement. Returns the routers that had missed an earlier one and have now corrected their entry.
   */
  announce(
    from: NodeId | "stranger",
    all: Iterable<NodeId>,
    isReached: (beside: NodeId) => boolean,
  ): NodeId[] {
    const corrected: NodeId[] = [];
    for (const beside of all) {
      if (!isReached(beside)) {
        this.missed.add(beside);
        continue;
      }
      const isNews = (this.known.get(beside) ?? from) !== from;
      this.known.set(beside, from);
      if (this.missed.delete(beside) && isNews) corrected.push(beside);
    }
    return corrected;
  }

  /** The routers whose entry does not point to `holder`. */
  staleRouters(holder: NodeId): NodeId[] {
    const staleRouters: NodeId[] = [];
    for (const [beside, at] of this.known) if (at !== holder) staleRouters.push(beside);
    return staleRouters;
  }
}
