/** Failback and automatic rebalancing: one live migration at a time, while nothing else happens (ADR 59). */
import { isOptionalMove, type NodeId, rulesOf, type VmId } from "@quorate/contracts";
import { waitsUntil, wakeAt } from "@quorate/core-step";
import { type Candidate, Rebalancer } from "../../planner/rebalancer.ts";
import { beginMigration } from "../begin-moves.ts";
import { markOf } from "../move-marks.ts";
import { canReceive } from "../move-targets.ts";
import { newestRecord } from "../queries.ts";
import { type Balancing, isOwned, type RelocatorContext } from "../state.ts";
import { failbackDelay, failedAttempts, isPlacedByOperator, retryAtUs } from "./delays.ts";
import { healthyHosts, layoutOf, unsettledVm, whyNoPlan } from "./optional-moves.ts";

/** Planning takes longer than a step, so it waits this long after it has found nothing. */
const PLAN_EVERY_US = 10_000_000;
/** It waits this much longer after a search that has used up its limit. */
const AFTER_EFFORT_US = 300_000_000;
/** The pause after a migration, in which its guest is resumed and a command that moves several VMs asks for the next. */
const PAUSE_US = 3_000_000;

export function balance(context: RelocatorContext): void {
  const { masterState, nowUs } = context;
  const { rebalance, rules = [] } = context.state.config.policy;
  let balancing = withSteadyHosts(context);
  masterState.balancing = balancing;
  if (rebalance === undefined && !rules.some(({ failback }) => failback === true)) return;
  if (whyNoPlan(context) !== null || unsettledVm(context) !== undefined)
    balancing = { ...balancing, busyAtUs: nowUs };
  masterState.balancing = balancing;
  const { busyAtUs, plannedAtUs } = balancing;
  if (waitsUntil(context, busyAtUs + PAUSE_US)) return;
  const coolAtUs = busyAtUs + (rebalance?.cooldownMs ?? 0) * 1000;
  const nextUs = Math.min(plannedAtUs + PLAN_EVERY_US, coolAtUs > plannedAtUs ? coolAtUs : Infinity);
  if (plannedAtUs > busyAtUs && waitsUntil(context, nextUs)) return;
  masterState.balancing = { ...balancing, plannedAtUs: nowUs };
  wakeAt(context, nowUs + PLAN_EVERY_US);
  const isCool = rebalance !== undefined && nowUs >= coolAtUs;
  moveOne(context, masterState.balancing, isCool ? rebalance.thresholdPercent : null);
}

/** The hosts are followed even while nothing is automatic, so that a new rule need not wait for a host that is healthy. */
function withSteadyHosts(context: RelocatorContext): Balancing {
  const { masterState, state, nowUs } = context;
  const before = masterState.balancing ?? { steady: {}, busyAtUs: nowUs, plannedAtUs: 0, attempts: {} };
  const hosts = healthyHosts(context).map((node) => {
    const key = `${state.cluster.reports[node]?.incarnation} ${state.cluster.reports[node]?.storageGone.join()}`;
    const known = before.steady[node];
    return [node, known?.key === key ? known : { key, sinceUs: nowUs }] as const;
  });
  const isSame =
    hosts.length === Object.keys(before.steady).length &&
    hosts.every(([node, host]) => host === before.steady[node]);
  return isSame ? before : { ...before, steady: Object.fromEntries(hosts), busyAtUs: nowUs };
}

/** `thresholdPercent` is null while only failback is allowed. */
function moveOne(context: RelocatorContext, balancing: Balancing, thresholdPercent: number | null): void {
  const { masterState, nowUs } = context;
  const mayFailBack = ({ vm, to, isPreferred }: Candidate) =>
    isPreferred && isDue(context, balancing, vm, to);
  const allows = (move: Candidate) => {
    if (isHeld(context, balancing, move.vm)) return false;
    // Failback would move the VM a second time.
    if (move.gain === "load" && failsBack(context, move.vm)) return false;
    const isRebalancing = thresholdPercent !== null && move.gain !== "preference";
    return mayFailBack(move) || (isRebalancing && !hasMovedToday(context, move.vm));
  };
  const goals = { targets: healthyHosts(context), thresholdPercent, allows };
  const rebalancer = new Rebalancer(layoutOf(context), goals);
  const move = rebalancer.next();
  if (move === null && rebalancer.end() === "effort")
    masterState.balancing = { ...balancing, plannedAtUs: nowUs + AFTER_EFFORT_US };
  if (move === null) return;
  const { vm, from, to } = move;
  const entry = masterState.table[vm];
  const record = newestRecord(context, vm)?.record;
  if (entry === undefined || record === undefined || !isOwned(entry)) return;
  if (!canReceive(context, entry, record, to)) return;
  const purpose = mayFailBack(move)
    ? { cause: "failback" as const, from, why: "because it prefers that host (failback)" }
    : { cause: "rebalance" as const, from, why: `${move.why} (automatic rebalancing)` };
  const count = (failedAttempts(context, balancing, vm)?.count ?? 0) + 1;
  const open = Object.entries(balancing.attempts).filter(([other]) =>
    failedAttempts(context, balancing, other),
  );
  const attempts = { ...Object.fromEntries(open), [vm]: { from: entry.placement, count, atUs: nowUs } };
  masterState.balancing = { ...balancing, attempts };
  beginMigration(context, entry, { to, purpose }, markOf(context, entry, to, { purpose }));
}

/** Whether an operator has put the VM where it is, or its last automatic move has failed. */
function isHeld(context: RelocatorContext, balancing: Balancing, vm: VmId): boolean {
  return isPlacedByOperator(context, vm) || context.nowUs < retryAtUs(context, balancing, vm);
}

/** It does not matter where the VM is now: a host that sends its VMs away again must not get the same ones for ever. */
function hasMovedToday(context: RelocatorContext, vm: VmId): boolean {
  const moved = newestRecord(context, vm)?.record.moved;
  return isOptionalMove(moved) && moved?.isOld !== true;
}

function failsBack({ state }: RelocatorContext, vm: VmId): boolean {
  return rulesOf(state.config.policy.rules, vm)?.failback === true;
}

/** Whether the VM fails back, and both it and the host have been left alone for long enough. */
function isDue(context: RelocatorContext, balancing: Balancing, vm: VmId, to: NodeId): boolean {
  return failsBack(context, vm) && context.nowUs >= failbackDelay(context, balancing, vm, to).atUs;
}
