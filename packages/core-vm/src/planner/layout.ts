/** Where the running VMs are, as a model on which live migrations can be tried. */
import type { NodeId, PlannedMove, VmId } from "@quorate/contracts";
import { CapacityModel } from "./capacity.ts";
import type { PlanNode, PlanPolicy, PlanVm } from "./inputs.ts";

/** A VM that has a host. */
export interface Resident {
  /** What it takes up there. */
  readonly running: PlanVm & { at: NodeId };
  /** Why it may not be live-migrated now, or null if it may. */
  readonly stays: () => string | null;
  /** What it needs from the target of a live migration. */
  readonly migrated: () => PlanVm;
  /** What it needs after a failure of its host. Null if it cannot fail over. */
  readonly restarted: (() => PlanVm) | null;
}

interface Cluster {
  /** The hosts in the view. */
  members: readonly NodeId[];
  /** The votes that may be lost. Undefined sets no limit. */
  spareVotes: number | undefined;
  /** The members that work. Drained ones are among them. */
  nodes: readonly PlanNode[];
  /** All that takes up capacity, the residents included. */
  fixed: readonly PlanVm[];
  residents: readonly Resident[];
  policy: PlanPolicy;
}

export class Layout {
  readonly members: readonly NodeId[];
  readonly spareVotes: number;
  readonly capacity: CapacityModel;
  readonly nodes: readonly NodeId[];
  readonly residents: ReadonlyMap<VmId, Resident>;
  readonly #byHost = new Map<NodeId, Set<Resident>>();

  constructor({ members, spareVotes, nodes, fixed, residents, policy }: Cluster) {
    this.capacity = new CapacityModel(nodes, fixed, policy);
    this.members = members;
    this.spareVotes = spareVotes ?? Infinity;
    this.nodes = nodes.map(({ node }) => node);
    this.residents = new Map(residents.map((resident) => [resident.running.vm, resident]));
    for (const node of members) this.#byHost.set(node, new Set());
    for (const resident of residents) this.#byHost.get(resident.running.at)?.add(resident);
  }

  on(node: NodeId): Resident[] {
    return [...(this.#byHost.get(node) ?? [])];
  }

  hostOf({ running }: Resident): NodeId {
    return this.capacity.nodeOf(running.vm) ?? running.at;
  }

  shownPercent(node: NodeId): number {
    return Math.round(this.capacity.percent(node));
  }

  put(resident: Resident, to: NodeId): void {
    this.#byHost.get(this.hostOf(resident))?.delete(resident);
    this.#byHost.get(to)?.add(resident);
    this.capacity.remove(resident.running);
    this.capacity.put(resident.running, to);
  }

  /** Makes the move, and returns it with what it changes. */
  move(resident: Resident, to: NodeId, why: string): PlannedMove {
    const from = this.hostOf(resident);
    const [fromBefore, toBefore] = [this.shownPercent(from), this.shownPercent(to)];
    this.put(resident, to);
    return {
      ...{ vm: resident.running.vm, from, to, why },
      fromPercent: { before: fromBefore, after: this.shownPercent(from) },
      toPercent: { before: toBefore, after: this.shownPercent(to) },
    };
  }
}
