import type { InstanceReport, NodeId, Reason, VmId } from "@quorate/contracts";
import type { RelocatorState, RelocatorContext } from "../master/state.ts";
import { withReport } from "../cluster/updates.ts";
import { beginMoves } from "../master/begin-moves.ts";
import { forecastContext } from "../master/queries.ts";
import { destinationOf } from "../master/vm-state.ts";

export interface PlanCutOff {
  /** The VMs that would be moved, and their targets. */
  moved: { vm: VmId; to: NodeId }[];
  /** The VMs that would stay although they are unreachable, and why. */
  left: { vm: VmId; reason: Reason }[];
}

export interface SupposedLoss {
  node: NodeId;
  device: string;
  vms: readonly VmId[];
  /** Those of `vms` whose libvirt network too few other hosts map to this bridge, so that the loss would not be noticed. */
  unnoticed?: readonly VmId[];
  cutOffAs?: ReadonlyMap<VmId, InstanceReport["cutOffAs"]>;
}

/**
 * Forecasts what would happen to these VMs if their host became unreachable on this device while the other hosts still
 * reached each other. It runs the real `beginMoves` on a copy of the master's state and changes nothing. The result is
 * empty on a node that is not master.
 */
export function planCutOff(
  state: RelocatorState,
  { node, device, vms, unnoticed = [], cutOffAs }: SupposedLoss,
  nowUs: number,
): PlanCutOff {
  const { config, masterState, quorumStatus } = state;
  const report = state.cluster.reports[node];
  if (masterState === null || quorumStatus === null || report === undefined) return { moved: [], left: [] };
  const copies = report.copies.map((instance) =>
    vms.includes(instance.vm) && !unnoticed.includes(instance.vm)
      ? { ...instance, cutOff: [device], cutOffAs: cutOffAs?.get(instance.vm) }
      : instance,
  );
  const supposed = {
    ...state,
    // Real migrations are limited per host and queue up, but the forecast needs all of them at once.
    config: { ...config, policy: { ...config.policy, liveMovesPerNode: Number.MAX_SAFE_INTEGER } },
    quorumStatus: { ...quorumStatus, disarmed: false },
    cluster: withReport(state.cluster, { ...report, copies, networkGone: [device] }),
    masterState,
  };
  const context = forecastContext(supposed, nowUs);
  const { table } = context.masterState;
  for (const entry of Object.values(table)) entry.retryAtUs = Math.min(entry.retryAtUs, nowUs);
  beginMoves(context);
  const plan: PlanCutOff = { moved: [], left: [] };
  for (const vm of [...vms].sort()) {
    const entry = table[vm];
    if (entry?.state.owner !== node) continue;
    const to = destinationOf(entry.state);
    if (unnoticed.includes(vm)) {
      const message = `Too few other hosts map the libvirt network of ${vm} to ${device}, so its loss would not be noticed.`;
      plan.left.push({ vm, reason: { code: "VM_MOVE_WAITS", message } });
    } else if (to === null)
      plan.left.push({ vm, reason: context.state.blocked[vm] ?? staysFor(context, vm, node) });
    else plan.moved.push({ vm, to });
  }
  return plan;
}

function staysFor({ known }: RelocatorContext, vm: VmId, node: NodeId): Reason {
  const isLocal = known.newest.get(vm)?.record.storage === "local";
  const now = known.marks.has(vm) ? "while it is unprotected" : "at present";
  const why = isLocal ? `The disk of ${vm} is on node ${node} only` : `${vm} cannot be live-migrated ${now}`;
  return { code: isLocal ? "VM_LOCAL_STORAGE" : "VM_MOVE_WAITS", message: `${why}.` };
}
