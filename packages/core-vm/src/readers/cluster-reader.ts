import { isUnsupportedRelease, type NodeId } from "@quorate/contracts";
import type { VmHostState } from "../agent/state.ts";
import type { ClusterVms } from "../cluster/cluster-vms.ts";
import { silentHosts } from "../master/silent-hosts.ts";
import type { RelocatorState } from "../master/state.ts";
import type { PlanPolicy } from "../planner/planner.ts";

/** Gives the readers the cores' newest states. */
export interface LoopStates {
  host(): VmHostState;
  relocator(): RelocatorState;
  nowUs(): number;
}

/** What commands, watchers and queries may read about the cluster, on any host. For VM records, see `Inventory`. */
export class ClusterReader {
  readonly #states: LoopStates;

  constructor(states: LoopStates) {
    this.#states = states;
  }

  get node(): NodeId {
    return this.#states.relocator().config.node;
  }

  /** The node list, sorted, including this node. */
  get nodes(): readonly NodeId[] {
    return this.#states.relocator().config.nodes;
  }

  /** The hosts in the view. Undefined until the first quorum status. */
  get members(): readonly NodeId[] | undefined {
    return this.#states.relocator().quorumStatus?.members;
  }

  get isMaster(): boolean {
    return this.#states.relocator().quorumStatus?.master === true;
  }

  get policy(): PlanPolicy {
    return this.#states.relocator().config.policy;
  }

  get reports(): ClusterVms["reports"] {
    return this.#states.relocator().cluster.reports;
  }

  /** The replica that this host last loaded as master. */
  get replica(): ClusterVms["replica"] {
    return this.#states.relocator().cluster.replica;
  }

  get desired(): ClusterVms["desired"] {
    return this.#states.relocator().cluster.desired;
  }

  /** The hosts on the node list that have reported a release before 1.1.0. */
  unsupportedHosts(): NodeId[] {
    return this.nodes.filter((node) => isUnsupportedRelease(this.reports[node]));
  }

  /**
   * The hosts that have reported a release before 1.1.0, or have not reported to this process at all. Any of them may become
   * master and start a VM without a kind of fencing that its release lacks, so no VM begins to rely on such a kind meanwhile.
   */
  possiblyUnsupportedHosts(): NodeId[] {
    const isUnheard = (node: NodeId) => node !== this.node && this.reports[node] === undefined;
    return this.nodes.filter((node) => isUnheard(node) || isUnsupportedRelease(this.reports[node]));
  }

  /** Returns the hosts whose last report is too old to show what runs there. */
  silentHosts(): NodeId[] {
    const nowUs = this.#states.nowUs();
    const hasLease = (this.#states.host().grant?.nodeLeaseEndUs ?? 0) > nowUs;
    return silentHosts(this.#states.relocator(), hasLease, nowUs);
  }
}
