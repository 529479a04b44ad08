import { compareViews, type NodeId, type View } from "@quorate/contracts";
import type { Host } from "../host/host.ts";
import type { Network } from "../world/network.ts";
import type { Violate } from "../options.ts";
import type { Routes } from "../world/routes.ts";

/** Every node notices a network outage that lasts longer than this many tokens. */
const LONG_OUTAGE_TOKENS = 1.3;
/** The minimum time between the end of such an outage and readmission, in tokens. */
const MIN_WAIT_TOKENS = 0.9;

export type ReadmissionWorld = {
  readonly nowUs: number;
  readonly hosts: ReadonlyMap<NodeId, Host>;
  readonly network: Network;
  readonly routes: Routes;
};

/**
 * Checks INV-7 when a node is readmitted. It inspects disks, gates and links at the instant at which the master stores
 * the view that contains the node again.
 */
export class ReadmissionChecker {
  private readonly world: ReadmissionWorld;
  private readonly violate: Violate;
  private readonly views = new Map<string, View>();
  /** The boot ids that have appeared in any view. Boot ids are unique across hosts. */
  private readonly boots = new Set<string>();

  constructor(world: ReadmissionWorld, violate: Violate) {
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
      const returned = this.world.hosts.get(node);
      // A node that has lost power or rebooted since then holds nothing.
      if (returned?.up !== true || returned.bootId !== bootId) continue;
      const wrong = this.violationOf(returned, host, before, view);
      if (wrong !== null)
        this.violate(
          "INV-7",
          `node ${node} is back in view ${view.term}.${view.number} of node ${host.id} ${wrong}`,
        );
    }
  }

  private violationOf(returned: Host, master: Host, before: View, view: View): string | null {
    const { world } = this;
    const state = returned.disk.evaluator;
    if (state === null || state.amnesic || compareViews(state.view, view) >= 0) return null;
    if (!state.out || compareViews(state.view, before) < 0) return "and has not adopted that it was removed";
    if (state.term < view.term) return `and has learnt of no term after ${state.term}`;
    if (returned.nodeGates.open) return "while its gates are open";
    const vm = this.duplicateInstance(returned);
    if (vm !== null) return `with an instance of ${vm}, which runs elsewhere`;
    // A datagram that is seconds late can make a broken link appear to work, so the wait cannot be checked.
    if (!world.network.isPrompt) return null;
    const { fromUs, toUs } = world.routes.lastBreak(returned.id, master.id);
    if (world.network.delayedUntilUs > fromUs) return null;
    // The part of the outage during which the master itself was stalled does not count.
    const missedFromUs = Math.max(fromUs, master.stalledUntilUs);
    const sinceUs = world.nowUs - toUs;
    const { shortest, longest } = master.tokensUs();
    if (toUs - missedFromUs < LONG_OUTAGE_TOKENS * longest || sinceUs >= MIN_WAIT_TOKENS * shortest)
      return null;
    // A node that stalled just before sending a heartbeat sends it late, so the wait may begin when the stall ends.
    const { stalledUntilUs } = returned;
    if (stalledUntilUs > toUs - longest && world.nowUs - stalledUntilUs >= MIN_WAIT_TOKENS * shortest)
      return null;
    return `${Math.round(sinceUs / 1000)} ms after the two could reach each other again`;
  }

  /**
   * Returns a VM that has an instance on the readmitted host while another host runs it under a lease. An instance on a
   * host without a lease does not count as running. The target instance of an aborted live migration is ignored too: it
   * has never run, and resuming it would be caught as INV-3.
   */
  private duplicateInstance(returned: Host): string | null {
    for (const [vm, { state, hasOtherUuid }] of returned.vmKernel?.instances ?? []) {
      if (state === "incoming" || state === "incoming-complete" || hasOtherUuid === true) continue;
      for (const other of this.world.hosts.values()) {
        const instance = other.vmKernel?.instances.get(vm);
        const runsVm = instance?.state === "running" && instance.hasOtherUuid !== true;
        if (other !== returned && other.nodeGates.open && runsVm) return vm;
      }
    }
    return null;
  }
}
