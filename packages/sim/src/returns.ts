import { compareViews, type NodeId, type View } from "@quorate/contracts";
import type { Host } from "./host.ts";
import type { Network } from "./network.ts";
import type { Violate } from "./options.ts";
import type { Routes } from "./routes.ts";

/** Every node notices a network outage that lasts longer than this many tokens. */
const LONG_BREAK = 1.3;
/** The minimum time between the end of such an outage and readmission, in tokens. */
const LEAST_WAIT = 0.9;

export type ReturnsWorld = {
  readonly nowUs: number;
  readonly hosts: ReadonlyMap<NodeId, Host>;
  readonly network: Network;
  readonly routes: Routes;
};

/**
 * Checks INV-7 when a node is readmitted. It inspects disks, gates and links at the instant at which the master stores
 * the view that contains the node again.
 */
export class Returns {
  private readonly world: ReturnsWorld;
  private readonly violate: Violate;
  private readonly views = new Map<string, View>();
  /** The boot ids that have appeared in any view. Boot ids are unique across hosts. */
  private readonly boots = new Set<string>();

  constructor(world: ReturnsWorld, violate: Violate) {
    this.world = world;
    this.violate = violate;
  }

  /** Whether any view has included the node in its current boot. */
  isAdmitted(host: Host): boolean {
    return this.boots.has(host.bootId);
  }

  /** Called when `host` has stored a view that no node had before. */
  noteView(host: Host, view: View, isMaster: boolean): void {
    for (const { bootId } of view.members) if (bootId !== null) this.boots.add(bootId);
    this.views.set(`${view.term}.${view.number}`, view);
    const before = this.views.get(`${view.term}.${view.number - 1}`);
    if (before === undefined || !isMaster) return;
    for (const { node, bootId } of view.members) {
      if (node === host.id || before.members.some((member) => member.node === node)) continue;
      const back = this.world.hosts.get(node);
      // A node that has lost power or rebooted since then holds nothing.
      if (back?.up !== true || back.bootId !== bootId) continue;
      const wrong = this.objectionTo(back, host, before, view);
      if (wrong !== null)
        this.violate(
          "INV-7",
          `node ${node} is back in view ${view.term}.${view.number} of node ${host.id} ${wrong}`,
        );
    }
  }

  private objectionTo(back: Host, master: Host, before: View, view: View): string | null {
    const { world } = this;
    const state = back.disk.evaluator;
    if (state === null || state.amnesic || compareViews(state.view, view) >= 0) return null;
    if (!state.out || compareViews(state.view, before) < 0) return "and has not adopted that it was removed";
    if (state.term < view.term) return `and has learnt of no term after ${state.term}`;
    if (back.vm.open) return "while its gates are open";
    const vm = this.copyOfAnothers(back);
    if (vm !== null) return `with a copy of ${vm}, which runs elsewhere`;
    // A datagram that is seconds late can make a broken link appear to work, so the wait cannot be checked.
    if (!world.network.isPrompt) return null;
    const { fromUs, toUs } = world.routes.lastBreak(back.id, master.id);
    if (world.network.heldUpUntilUs > fromUs) return null;
    // The part of the outage during which the master itself was stalled does not count.
    const missedFromUs = Math.max(fromUs, master.stillUntilUs);
    const sinceUs = world.nowUs - toUs;
    const { shortest, longest } = master.tokensUs();
    if (toUs - missedFromUs < LONG_BREAK * longest || sinceUs >= LEAST_WAIT * shortest) return null;
    return `${Math.round(sinceUs / 1000)} ms after the two could reach each other again`;
  }

  /**
   * Returns a VM that has an instance on the readmitted host while another host runs it under a lease. An instance on a
   * host without a lease does not count as running. The target instance of an aborted live migration is ignored too: it
   * has never run, and resuming it would be caught as INV-3.
   */
  private copyOfAnothers(back: Host): string | null {
    for (const [vm, { state }] of back.vmKernel?.copies ?? []) {
      if (state === "incoming" || state === "incoming-complete") continue;
      for (const other of this.world.hosts.values())
        if (other !== back && other.vm.open && other.vmKernel?.copies.get(vm)?.state === "running") return vm;
    }
    return null;
  }
}
