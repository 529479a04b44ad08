import type { NodeId } from "@quorate/contracts";

/**
 * Beside each host, on the same side of every split, a router that never forgets: it sends what is for the address to
 * whoever it heard announce it last.
 */
export class Neighbours {
  private readonly known = new Map<NodeId, NodeId | "stranger">();
  /** Those that were out of reach of an announcement since. */
  private readonly missed = new Set<NodeId>();

  /** Answers with those that had missed something and know better now. */
  told(from: NodeId | "stranger", all: Iterable<NodeId>, isReached: (beside: NodeId) => boolean): NodeId[] {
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

  /** Those that do not find the address at `holder`. */
  astray(holder: NodeId): NodeId[] {
    const astray: NodeId[] = [];
    for (const [beside, at] of this.known) if (at !== holder) astray.push(beside);
    return astray;
  }
}
