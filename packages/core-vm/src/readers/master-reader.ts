import type { NodeId, PlacementName, Reason, VmId } from "@quorate/contracts";
import { type MoveGoal, planMoves } from "../master/balance/plan-moves.ts";
import { describeMaster } from "../master/describe.ts";
import { vmsNotRunning } from "../master/not-running.ts";
import { whyNotOff } from "../master/power-off-proofs.ts";
import { queryContext, type VmSelection } from "../master/query-context.ts";
import { whyNotRestarted } from "../master/restart-check.ts";
import type { RelocatorState } from "../master/state.ts";
import type { VmState } from "../master/vm-state.ts";
import { type Arrival, planArrival } from "../planner/plan-arrival.ts";
import { planCutOff, type SupposedLoss } from "../planner/plan-cut-off.ts";
import { whyNotMovedWithDisks } from "../planner/plan-disk-move.ts";
import { planDrain } from "../planner/plan-drain.ts";
import { planWithout } from "../planner/plan-without.ts";
import type { LoopStates } from "./cluster-reader.ts";
import { StartChecks } from "./start-checks.ts";

/** What commands and queries may ask the master. Nothing here changes its state. On other hosts the answers are empty. */
export class MasterReader {
  readonly #states: LoopStates;
  readonly #startChecks = new StartChecks();

  constructor(states: LoopStates) {
    this.#states = states;
  }

  /** The term of this mastership, or null if this host is not master. */
  get term(): number | null {
    return this.#states.relocator().masterState?.term ?? null;
  }

  /** For each VM that should run or move and cannot, the reason why. */
  get blocked(): Readonly<Record<VmId, Reason>> {
    return this.#states.relocator().blocked;
  }

  /** What the hosts lack for each VM. Every host has this, so that a new master can place at once. */
  get lacks(): RelocatorState["lacks"] {
    return this.#states.relocator().lacks;
  }

  stateOf(vm: VmId): VmState | undefined {
    return this.#states.relocator().masterState?.table[vm]?.state;
  }

  /** Returns the target of a move that was requested and has not begun. */
  requestedTargetOf(vm: VmId): NodeId | undefined {
    return this.#states.relocator().masterState?.moves[vm]?.to;
  }

  whyNotOff(node: NodeId): string | null {
    return whyNotOff(this.#states.relocator(), node, this.#states.nowUs());
  }

  whyNotRestarted(vm: VmId, placement: PlacementName): string | null {
    const context = queryContext(this.#states.relocator(), this.#states.nowUs());
    return context === null ? "there is no master" : whyNotRestarted(context, vm, placement);
  }

  vmsNotRunning(): VmId[] {
    return vmsNotRunning(this.#states.relocator(), this.#states.nowUs());
  }

  vmsOwnedBy(node: NodeId): VmId[] {
    const entries = Object.values(this.#states.relocator().masterState?.table ?? {});
    return entries.filter(({ state }) => state.owner === node).map(({ vm }) => vm);
  }

  /** The master's part of the answer to `machines`. */
  describe(vms?: VmSelection) {
    const [state, nowUs] = [this.#states.relocator(), this.#states.nowUs()];
    return {
      ...describeMaster(state, nowUs, vms),
      ...this.#startChecks.check(state, nowUs, vms),
    };
  }

  planWithout(down: readonly NodeId[]) {
    return planWithout(this.#states.relocator(), down, this.#states.nowUs());
  }

  planCutOff(loss: SupposedLoss) {
    return planCutOff(this.#states.relocator(), loss, this.#states.nowUs());
  }

  planDrain(node: NodeId, undrained?: NodeId) {
    return planDrain(this.#states.relocator(), node, this.#states.nowUs(), undrained);
  }

  whyNotMovedWithDisks(vm: VmId, to: NodeId): string | null {
    return whyNotMovedWithDisks(this.#states.relocator(), vm, to, this.#states.nowUs());
  }

  planArrival(arrival: Arrival) {
    return planArrival(this.#states.relocator(), arrival, this.#states.nowUs());
  }

  planMoves(goal: MoveGoal) {
    return planMoves(this.#states.relocator(), goal, this.#states.nowUs());
  }
}
