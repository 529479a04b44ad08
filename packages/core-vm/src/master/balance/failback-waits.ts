/** Explains why VMs with `failback` are not on a host that they prefer. It changes nothing. */
import { type FailbackWait, type NodeId, quotedForShell, type VmId } from "@quorate/contracts";
import { forecastContext, newestRecord } from "../queries.ts";
import type { VmSelection } from "../query-context.ts";
import { entryNamed } from "../readiness.ts";
import {
  type Balancing,
  isIn,
  type OwnedEntry,
  type RelocatorContext,
  type RelocatorState,
} from "../state.ts";
import { failbackDelay, isPlacedByOperator, retryAtUs } from "./delays.ts";
import { healthyHosts, unsettledVm, whyNoPlan, whyStays } from "./optional-moves.ts";

export function failbackWaits(
  state: RelocatorState,
  nowUs: number,
  vms?: VmSelection,
): Map<VmId, FailbackWait> {
  const { masterState, quorumStatus } = state;
  const waits = new Map<VmId, FailbackWait>();
  const rules =
    state.config.policy.rules?.filter(({ vm, failback }) => failback === true && vms?.has(vm) !== false) ??
    [];
  const balancing = masterState?.balancing;
  if (masterState === null || quorumStatus === null || balancing === undefined || rules.length === 0)
    return waits;
  const context = forecastContext({ ...state, masterState, quorumStatus }, nowUs);
  const healthy = new Set(healthyHosts(context));
  const unsettled = unsettledVm(context);
  const ofCluster =
    whyNoPlan(context)?.waits ??
    (unsettled === undefined ? null : `${unsettled} is being moved or waits for a host`);
  for (const { vm, prefer = [] } of rules) {
    const entry = entryNamed(context, vm);
    const record = newestRecord(context, vm)?.record;
    if (entry === undefined || !isIn(entry, "placed") || record?.wanted !== "running") continue;
    const rank = prefer.indexOf(entry.state.owner);
    const better = rank === -1 ? prefer : prefer.slice(0, rank);
    const [best] = better;
    if (best === undefined) continue;
    const dueAtUs = (node: NodeId) => Math.max(nowUs, failbackDelay(context, balancing, vm, node).atUs);
    const [to] = better
      .filter((node) => healthy.has(node))
      .sort((left, right) => dueAtUs(left) - dueAtUs(right));
    if (isPlacedByOperator(context, vm)) {
      const why = `an operator has moved it to its host (to move it back: quorate vm move ${quotedForShell(vm)} ${to ?? best})`;
      waits.set(vm, { to: to ?? best, why });
    } else if (to === undefined) waits.set(vm, { to: best, why: "that node does not accept VMs at present" });
    else {
      const why = whyStays(context, entry, record) ?? ofCluster;
      const delay = delayOf(context, balancing, entry, to);
      waits.set(vm, { to, ...(delay ?? { why: why ?? whyNotPlanned(context, balancing, entry, to) }) });
    }
  }
  return waits;
}

function delayOf(context: RelocatorContext, balancing: Balancing, { vm }: OwnedEntry, to: NodeId) {
  const { atUs, delayUs, failbacks, isForHost } = failbackDelay(context, balancing, vm, to);
  const retryUs = retryAtUs(context, balancing, vm);
  const inMs = Math.ceil((Math.max(atUs, retryUs) - context.nowUs) / 1000);
  if (inMs <= 0) return null;
  if (retryUs > atUs) return { why: "its last automatic move did not succeed", inMs };
  const what = isForHost
    ? "the master must first have seen that node healthy"
    : "it must first have been on its host";
  const times = failbacks === 1 ? "once" : `${failbacks} times`;
  const because = failbacks === 0 ? "" : `, since it has failed back ${times} within a day`;
  return { why: `${what} for ${delayUs / 60_000_000} min${because}`, inMs };
}

function whyNotPlanned(
  context: RelocatorContext,
  balancing: Balancing,
  { vm }: OwnedEntry,
  to: NodeId,
): string {
  const dueUs = Math.max(failbackDelay(context, balancing, vm, to).atUs, retryAtUs(context, balancing, vm));
  return balancing.plannedAtUs < Math.max(dueUs, balancing.busyAtUs) || balancing.plannedAtUs > context.nowUs
    ? "the master has not planned the move yet"
    : "the master has found no safe move (for the reason: quorate rebalance --dry-run)";
}
