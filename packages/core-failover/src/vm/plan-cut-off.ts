import type { InstanceReport, NodeId, Reason, VmId } from "@quorate/contracts";
import type { RelocatorState, RelocatorTurn } from "./relocator-state.ts";
import { beginMoves } from "./review.ts";
import { supposedTurn } from "./survey.ts";

export interface PlanCutOff {
  /** Machines that would be moved live, and to where. */
  moved: { vm: VmId; to: NodeId }[];
  /** Those that would stay though nobody reaches them, and why. */
  left: { vm: VmId; reason: Reason }[];
}

interface SupposedLoss {
  node: NodeId;
  device: string;
  vms: readonly VmId[];
  /** Those of `vms` whose libvirt network too few other hosts map to this bridge, so that the loss would not be noticed. */
  unnoticed?: readonly VmId[];
  cutOffAs?: ReadonlyMap<VmId, InstanceReport["cutOffAs"]>;
}

/**
 * What would become of these machines if nobody reached their host any more on this device, while the others reach each other
 * there: the moving itself, on a copy of what this master knows. Nothing is changed. Empty on a node that is not master.
 */
export function planCutOff(
  state: RelocatorState,
  { node, device, vms, unnoticed = [], cutOffAs }: SupposedLoss,
  nowUs: number,
): PlanCutOff {
  const { config, masterState, judgement } = state;
  const report = state.reports[node];
  if (masterState === null || judgement === null || report === undefined) return { moved: [], left: [] };
  const copies = report.copies.map((copy) =>
    vms.includes(copy.vm) && !unnoticed.includes(copy.vm)
      ? { ...copy, cutOff: [device], cutOffAs: cutOffAs?.get(copy.vm) }
      : copy,
  );
  const supposed = {
    ...state,
    // One after the other in truth; all are asked for here.
    config: { ...config, policy: { ...config.policy, liveMovesPerNode: Number.MAX_SAFE_INTEGER } },
    judgement: { ...judgement, disarmed: false },
    reports: { ...state.reports, [node]: { ...report, copies, networkGone: [device] } },
    masterState,
  };
  const turn = supposedTurn(supposed, nowUs);
  const { table } = turn.masterState;
  for (const entry of Object.values(table)) entry.retryAtUs = Math.min(entry.retryAtUs, nowUs);
  beginMoves(turn);
  const plan: PlanCutOff = { moved: [], left: [] };
  for (const vm of [...vms].sort()) {
    const entry = table[vm];
    if (entry?.owner !== node) continue;
    const to = entry.moving?.to ?? entry.leavingFor;
    if (unnoticed.includes(vm)) {
      const message = `Too few other hosts map the libvirt network of ${vm} to ${device}, so its loss would not be noticed.`;
      plan.left.push({ vm, reason: { code: "VM_MOVE_WAITS", message } });
    } else if (to === null)
      plan.left.push({ vm, reason: turn.state.blocked[vm] ?? staysFor(turn, vm, node) });
    else plan.moved.push({ vm, to });
  }
  return plan;
}

function staysFor({ known }: RelocatorTurn, vm: VmId, node: NodeId): Reason {
  const isLocal = known.newest.get(vm)?.record.storage === "local";
  const now = known.marks.has(vm) ? "while it is unprotected" : "at present";
  const why = isLocal ? `The disk of ${vm} is on node ${node} only` : `${vm} cannot be moved live ${now}`;
  return { code: isLocal ? "VM_LOCAL_STORAGE" : "VM_MOVE_WAITS", message: `${why}.` };
}
