/**
 * Chooses live migrations that satisfy rules or even out the hosts (ADR 59). Each one lowers the sum of all `RuleCost`s, or
 * leaves it and lowers the load of the fuller of its two hosts. So no series of them leads back to an earlier layout.
 */
import type { MovePlan, NodeId, PlannedMove, VmId } from "@quorate/contracts";
import { compareCosts, isOutsideHosts, type RuleCost } from "./capacity.ts";
import type { Layout, Resident } from "./layout.ts";
import { ToleranceCheck } from "./tolerance-check.ts";

/** The most `CapacityModel.work` for the checks of one move. One check of 50 hosts and 2,000 VMs takes a fifth of it. */
const CHECK_WORK = 500_000;

export interface Candidate {
  readonly resident: Resident;
  readonly vm: VmId;
  readonly from: NodeId;
  readonly to: NodeId;
  /** `preference` means that the move improves no other rule. */
  readonly gain: "rule" | "preference" | "load";
  /** The VM prefers the target to its present host. */
  readonly isPreferred: boolean;
  readonly why: string;
}

export interface Goals {
  /** The hosts that may receive a VM. */
  readonly targets: readonly NodeId[];
  /** Two hosts count as even while their loads differ by no more points than this. Null ignores the loads. */
  readonly thresholdPercent: number | null;
  readonly allows: (move: Candidate) => boolean;
}

export class Rebalancer {
  readonly #layout: Layout;
  readonly #goals: Goals;
  readonly #tolerance: ToleranceCheck;
  readonly #moved = new Set<VmId>();
  /** The VMs that the last search left in place because of these hosts' failure. */
  readonly #vetoes = new Map<VmId, readonly NodeId[]>();
  #isExhausted = false;

  constructor(layout: Layout, goals: Goals) {
    this.#layout = layout;
    this.#goals = goals;
    this.#tolerance = new ToleranceCheck(layout);
  }

  /** Returns the best move, or null. Rules come before loads. */
  next(): Candidate | null {
    const { capacity } = this.#layout;
    this.#vetoes.clear();
    this.#isExhausted = false;
    let checkWork = CHECK_WORK;
    for (const move of this.#candidates()) {
      if (!this.#goals.allows(move) || this.#objection(move.resident, move.to) !== null) continue;
      const endWork = capacity.work + checkWork;
      const lost = this.#tolerance.lostBy(move.resident, move.to, endWork);
      checkWork = endWork - capacity.work;
      if (lost === null) return move;
      if (lost === "unknown") {
        this.#isExhausted = true;
        break;
      }
      this.#vetoes.set(move.vm, lost);
    }
    return null;
  }

  /** Makes the move in the layout. The VM is not moved a second time. */
  make({ resident, vm, to, why }: Candidate): PlannedMove {
    this.#moved.add(vm);
    this.#tolerance.forget();
    return this.#layout.move(resident, to, why);
  }

  /** Says why `next` has found no move. */
  end(): MovePlan["end"] {
    if (this.#isExhausted) return "effort";
    if (this.#vetoes.size > 0) return "tolerance";
    const { targets, thresholdPercent } = this.#goals;
    const loads = targets.map((node) => this.#layout.capacity.percent(node));
    return Math.max(...loads) - Math.min(...loads) > (thresholdPercent ?? 100) ? "no-move" : "even";
  }

  /** Returns the VMs that would follow their rules better on another host, and why `next` has not moved them. */
  stays(): MovePlan["stays"] {
    return [...Map.groupBy(this.#mending(), ({ vm }) => vm)].flatMap(([vm, moves]) => {
      const [best] = moves;
      if (best === undefined) return [];
      const lost = this.#vetoes.get(vm);
      const veto = lost && `the failure of node ${lost.join(" and node ")} would then leave a VM down`;
      const objection = this.#objection(best.resident, best.to);
      const atTarget = objection === null ? "it was not checked" : `node ${best.to}: ${objection}`;
      return { vm, why: best.resident.stays() ?? veto ?? atTarget };
    });
  }

  *#candidates(): Generator<Candidate> {
    for (const move of this.#mending()) if (move.resident.stays() === null) yield move;
    yield* this.#evening();
  }

  #objection(resident: Resident, to: NodeId): string | null {
    const vm = resident.migrated();
    return vm.avoid.includes(to) ? "it has just failed there" : this.#layout.capacity.objectionAt(vm, to);
  }

  #residentsOn(node: NodeId): Resident[] {
    return this.#layout.on(node).filter(({ running }) => !this.#moved.has(running.vm));
  }

  /** The VMs of a drained host are left to the drain. */
  #sources(): NodeId[] {
    const { nodes, capacity } = this.#layout;
    return nodes.filter((node) => !capacity.policy.blocked.includes(node));
  }

  /** Returns the moves that lower a VM's cost: the greatest gain first, then by the load of the target. */
  #mending(): Candidate[] {
    const { capacity } = this.#layout;
    const found = [];
    for (const from of this.#sources()) {
      for (const resident of this.#residentsOn(from)) {
        const { vm } = resident.running;
        const now = capacity.cost(vm, from);
        if (now.every((part) => part === 0)) continue;
        for (const to of this.#goals.targets) {
          const then = capacity.cost(vm, to);
          if (then[0] > 0 || compareCosts(then, now) >= 0) continue;
          const change: RuleCost = [then[0] - now[0], then[1] - now[1], then[2] - now[2], then[3] - now[3]];
          found.push({ resident, from, to, change, load: capacity.percent(to, resident.running) });
        }
      }
    }
    return found
      .sort(
        (left, right) =>
          compareCosts(left.change, right.change) || left.load - right.load || byName(left, right),
      )
      .map(({ resident, from, to, change }) => {
        const { vm } = resident.running;
        const gain = change[0] < 0 || change[1] < 0 || change[3] < 0 ? "rule" : "preference";
        const why = whyMended(change, isOutsideHosts(capacity.policy, vm, from));
        return { resident, vm, from, to, gain, isPreferred: change[2] < 0, why };
      });
  }

  /** Yields the moves off each host, the fullest first. The best one leaves the lowest load on the fuller host. */
  *#evening(): Generator<Candidate> {
    const { targets, thresholdPercent } = this.#goals;
    const { capacity } = this.#layout;
    if (thresholdPercent === null) return;
    const sources = this.#sources().sort((left, right) => capacity.percent(right) - capacity.percent(left));
    for (const from of sources) {
      const load = capacity.percent(from);
      const emptier = targets.filter((to) => load - capacity.percent(to) > thresholdPercent);
      if (emptier.length === 0) return;
      const found = [];
      for (const resident of this.#residentsOn(from)) {
        const { running } = resident;
        if (resident.stays() !== null) continue;
        const now = capacity.cost(running.vm, from);
        for (const to of emptier) {
          const target = capacity.percent(to, running);
          const peak = Math.max(target, capacity.percent(from, running, -1));
          if (peak >= load || capacity.cost(running.vm, to).some((part, index) => part > (now[index] ?? 0)))
            continue;
          found.push({ resident, to, peak, target });
        }
      }
      found.sort(
        (left, right) => left.peak - right.peak || left.target - right.target || byName(left, right),
      );
      for (const { resident, to } of found) {
        const why = `to even out their loads of ${Math.round(load)} % and ${this.#layout.shownPercent(to)} %`;
        yield { resident, vm: resident.running.vm, from, to, gain: "load", isPreferred: false, why };
      }
    }
  }
}

function byName(left: { resident: Resident; to: NodeId }, right: { resident: Resident; to: NodeId }): number {
  const [one, other] = [left.resident.running.vm, right.resident.running.vm];
  return one === other ? left.to - right.to : one < other ? -1 : 1;
}

function whyMended([strict, softApart, prefer]: RuleCost, isOutside: boolean): string {
  if (isOutside) return "because its rule `hosts` excludes its present host";
  if (strict < 0) return "to satisfy a strict group";
  if (softApart < 0) return "to keep it apart from its soft group";
  return prefer < 0 ? "because it prefers that host" : "to bring it together with its soft group";
}
