/** Checks that a live migration does not lower the number of host failures that the cluster survives. */
import { binomial, FAILURE_SETS_LIMIT, type NodeId, subsets } from "@quorate/contracts";
import type { Layout, Resident } from "./layout.ts";
import { planOn } from "./planner.ts";

/**
 * It tries the combinations of failed hosts that `quorate plan` tries, and is stricter in two ways. It ignores VMs that
 * cannot fail over, because one of them makes the number 0 whatever the others do. And each single host that may fail
 * before the move may also fail after it, even if another host may not.
 */
export class ToleranceCheck {
  readonly #layout: Layout;
  /** The combinations, by size. */
  readonly #failures: NodeId[][][] = [];
  /** Whether the present layout survives a combination. */
  #survived = new Map<readonly NodeId[], boolean>();

  constructor(layout: Layout) {
    this.#layout = layout;
    const { members: nodes } = layout;
    for (let size = 1, sets = 0; size < nodes.length; size += 1) {
      sets += binomial(nodes.length, size);
      if (size > 1 && (sets > FAILURE_SETS_LIMIT || size > layout.spareVotes)) break;
      this.#failures.push([...subsets(nodes, size)]);
    }
  }

  /** Call this when the layout has changed. */
  forget(): void {
    this.#survived = new Map();
  }

  /** Returns hosts whose failure is survived now and would not be after the move, null, or "unknown" past `endWork`. */
  lostBy(resident: Resident, to: NodeId, endWork: number): readonly NodeId[] | null | "unknown" {
    const { capacity } = this.#layout;
    for (const [index, sets] of this.#failures.entries()) {
      let isSizeFatal = false;
      for (const down of sets) {
        if (capacity.work > endWork) return "unknown";
        if (this.#survivesAfter(resident, to, down)) continue;
        isSizeFatal = true;
        // If as many other hosts may not fail now either, the move does not lower the number.
        const now = this.#survivesAll(down.length === 1 ? [down] : [down, ...sets], endWork);
        if (now === "unknown") return now;
        if (!now && down.length > 1) return null;
        if (!now) continue;
        // The next move is likely to fail by the same hosts, so they are tried first.
        this.#failures[index] = [down, ...sets.filter((other) => other !== down)];
        return down;
      }
      if (isSizeFatal) break;
    }
    return null;
  }

  #survivesAfter(resident: Resident, to: NodeId, down: readonly NodeId[]): boolean {
    const from = this.#layout.hostOf(resident);
    this.#layout.put(resident, to);
    const survives = this.#survives(down);
    this.#layout.put(resident, from);
    return survives;
  }

  #survivesAll(sets: readonly (readonly NodeId[])[], endWork: number): boolean | "unknown" {
    for (const down of sets) {
      const isKnown = this.#survived.has(down);
      if (!isKnown && this.#layout.capacity.work > endWork) return "unknown";
      if (!isKnown) this.#survived.set(down, this.#survives(down));
      if (this.#survived.get(down) === false) return false;
    }
    return true;
  }

  #survives(down: readonly NodeId[]): boolean {
    const layout = this.#layout;
    const { capacity } = layout;
    const lost = down.flatMap((node) =>
      layout
        .on(node)
        .flatMap(({ running, restarted }) => (restarted === null ? [] : { node, running, restarted })),
    );
    const waiting = lost.map(({ restarted }) => restarted());
    capacity.down = down;
    for (const { running } of lost) capacity.remove(running);
    const survives = capacity.mayHold(waiting) && planOn(capacity, waiting).left.size === 0;
    for (const { running, node } of lost) capacity.put(running, node);
    capacity.down = [];
    return survives;
  }
}
