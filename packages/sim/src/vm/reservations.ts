/** The persistent reservation of the simulated SAN. All of its VMs share one LUN. */
import { compareViews, type NodeId, type StorageFence, type ViewName } from "@quorate/contracts";

/** The LUN accepts writes only from hosts with a key. Any host may register, even one that was preempted. */
export class Reservations {
  private readonly keys = new Map<NodeId, ViewName>();
  private readonly preemptedAtUs = new Map<NodeId, number>();

  has(node: NodeId): boolean {
    return this.keys.has(node);
  }

  register(node: NodeId, view: ViewName): void {
    this.keys.set(node, view);
  }

  /** Replaces a key atomically. It fails if the host was preempted since it read the keys. */
  swap(node: NodeId, view: ViewName): boolean {
    if (this.has(node)) this.register(node, view);
    return this.has(node);
  }

  /** Removes a key, as a path that has logged in anew lacks one. */
  lose(node: NodeId): void {
    this.keys.delete(node);
  }

  /** Returns the preempted hosts, or null if `by` has no key itself. Writes that the array has accepted still land. */
  preempt(by: NodeId, { spared, view }: StorageFence, nowUs: number): NodeId[] | null {
    if (!this.has(by)) return null;
    const victims = [...this.keys].flatMap(([node, key]) =>
      spared.includes(node) || compareViews(key, view) > 0 ? [] : node,
    );
    for (const node of victims) {
      this.keys.delete(node);
      this.preemptedAtUs.set(node, nowUs);
    }
    return victims;
  }

  wasPreemptedSince(node: NodeId, fromUs: number): boolean {
    return (this.preemptedAtUs.get(node) ?? Number.NEGATIVE_INFINITY) >= fromUs;
  }
}
