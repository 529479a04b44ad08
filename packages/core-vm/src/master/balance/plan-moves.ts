/** The plans of `quorate rebalance` and `quorate node undrain --bring-back`. They change nothing. */
import { type MovePlan, type NodeId, type PlannedMove, rulesOf } from "@quorate/contracts";
import { runsOnLocalDisk } from "../../placement.ts";
import type { Layout } from "../../planner/layout.ts";
import { planReturn } from "../../planner/plan-return.ts";
import { Rebalancer } from "../../planner/rebalancer.ts";
import { forecastContext, managedVms, newestRecord } from "../queries.ts";
import type { RelocatorContext, RelocatorState } from "../state.ts";
import { destinationOf } from "../vm-state.ts";
import { failbackWaits } from "./failback-waits.ts";
import { healthyHosts, layoutOf, unsettledVm, type Wait, whyNoPlan } from "./optional-moves.ts";

/** The command leaves hosts alone whose loads differ by no more percentage points than this. */
const EVEN_PERCENT = 5;

export type MoveGoal =
  { cause: "rebalance"; limit: number } | { cause: "undrain"; node: NodeId; withDisks?: boolean | undefined };

/** It yields after each move, so that the caller can renew its leases in between. */
export function* planMoves(
  state: RelocatorState,
  goal: MoveGoal,
  nowUs: number,
): Generator<void, MovePlan | Wait> {
  const { masterState, quorumStatus } = state;
  if (masterState === null || quorumStatus === null)
    return { waits: "there is no master", hint: "See: quorate status" };
  const context = forecastContext({ ...state, masterState, quorumStatus }, nowUs);
  const targets = healthyHosts(context);
  const wait = whyNoPlan(context) ?? whyNotNow(context, goal, targets);
  if (wait !== null) return wait;
  const layout = layoutOf(context, { withDisks: goal.cause === "undrain" && goal.withDisks === true });
  const before = targets.map((node) => ({ node, before: layout.shownPercent(node) }));
  const plan =
    goal.cause === "undrain"
      ? returnTo(context, layout, goal.node)
      : yield* rebalance(layout, targets, goal.limit);
  const hosts = before.map((host) => ({ ...host, after: layout.shownPercent(host.node) }));
  const waits = failbackWaits(state, nowUs);
  const failbacks = plan.moves.flatMap(({ vm }) => {
    const failback = waits.get(vm);
    return failback === undefined ? [] : { vm, ...failback };
  });
  return { ...plan, ...(failbacks.length === 0 ? {} : { failbacks }), hosts };
}

function whyNotNow(context: RelocatorContext, goal: MoveGoal, targets: readonly NodeId[]): Wait | null {
  if (goal.cause === "undrain") {
    if (targets.includes(goal.node)) return null;
    const hint = `See: quorate status. When it is healthy: quorate node undrain ${goal.node} --bring-back`;
    return { waits: `node ${goal.node} does not accept VMs at present`, hint };
  }
  const vm = unsettledVm(context);
  if (vm === undefined) return null;
  return {
    waits: `${vm} is being moved or waits for a host`,
    hint: "Try again when it runs: quorate vm list",
  };
}

function* rebalance(
  layout: Layout,
  targets: readonly NodeId[],
  limit: number,
): Generator<void, Omit<MovePlan, "hosts">> {
  const thresholdPercent = Math.min(EVEN_PERCENT, layout.capacity.policy.rebalance?.thresholdPercent ?? 100);
  const rebalancer = new Rebalancer(layout, { targets, thresholdPercent, allows: () => true });
  const moves: PlannedMove[] = [];
  for (;;) {
    yield;
    const move = rebalancer.next();
    if (move === null) return { moves, stays: rebalancer.stays(), end: rebalancer.end() };
    if (moves.length === limit) return { moves, stays: [], end: "limit" };
    moves.push(rebalancer.make(move));
  }
}

function returnTo(context: RelocatorContext, layout: Layout, node: NodeId): Omit<MovePlan, "hosts"> {
  const stays: MovePlan["stays"] = [];
  const returning = managedVms(context).flatMap(({ entry: { vm, state, mark }, newest: { record } }) => {
    const isLeaving = destinationOf(state) !== null && mark?.drainedFrom === node;
    if (!isLeaving && (record.moved?.drainedFrom !== node || state.owner === node)) return [];
    if (record.wanted === "undefined") return [];
    if (!isLeaving && state.owner !== null && !wouldFailBack(context, vm, state.owner, node)) return vm;
    const placed =
      state.owner === null ? "it is not running" : "it prefers the host that it is on (failback)";
    stays.push({ vm, why: isLeaving ? "it is still being moved away" : placed });
    return [];
  });
  const plan = planReturn(layout, returning, node);
  const moves = plan.moves.map((move) => {
    const record = newestRecord(context, move.vm)?.record;
    return record !== undefined && runsOnLocalDisk(record) ? { ...move, withDisks: true as const } : move;
  });
  return { moves, stays: [...stays, ...plan.stays], end: "no-move" };
}

/** Whether failback would undo the move. */
function wouldFailBack({ state }: RelocatorContext, vm: string, from: NodeId, to: NodeId): boolean {
  const { failback, prefer = [] } = rulesOf(state.config.policy.rules, vm) ?? {};
  return failback === true && prefer.includes(from) && !prefer.slice(0, prefer.indexOf(from)).includes(to);
}
