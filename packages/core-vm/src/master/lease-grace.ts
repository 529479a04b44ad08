/** The master's side of the lease grace: how long a lost host's gates may stay open, and what the hosts are given (ADR 94). */
import {
  CLOCK_RATE_ERROR,
  compareViews,
  LONGEST_VM_LEASE_US,
  type NodeId,
  type VmAssignment,
  type VmId,
} from "@quorate/contracts";
import { waitsUntil, wakeAt } from "@quorate/core-step";
import { graceIn, longestIn } from "../lease-grace.ts";
import type { MasterState, RelocatorContext, RelocatorState } from "./state.ts";

/** Returns the hosts that may have been given a grace, including those that have left the node list since. */
export function hostsWithGrace({ cluster }: RelocatorState): NodeId[] {
  const grace = cluster.desired?.grace;
  return grace == null ? [] : [...grace.granted.nodes, ...(grace.earlier?.nodes ?? [])];
}

/** Whether this master knows what every earlier one has committed. */
export function isGraceKnown({ state: { cluster }, masterState }: RelocatorContext): boolean {
  const { desired } = cluster;
  return desired === undefined || (desired.term >= masterState.term && desired.grace !== null);
}

/** Returns the longest grace that the host may have for the VM, or for any VM if that is null. */
function longestGraceUs(context: RelocatorContext, node: NodeId, vm: VmId | null): number {
  if (!isGraceKnown(context)) return LONGEST_VM_LEASE_US;
  const { granted, earlier } = context.state.cluster.desired?.grace ?? {};
  const tables = [granted, earlier].flatMap((table) => (table?.nodes.includes(node) === true ? table : []));
  return Math.max(0, ...tables.map((table) => (vm === null ? longestIn(table) : graceIn(table, vm))));
}

/**
 * Returns the time by which the grace of a fenced or removed host has ended, for one VM or for all. It is 0 if the fence
 * alone has closed the gates.
 */
export function graceEndUs(context: RelocatorContext, node: NodeId, vm: VmId | null): number {
  const { quorumStatus, masterState, state, nowUs } = context;
  const fence = quorumStatus.fences.find((each) => each.node === node);
  // The master takes over the records of a removed host, so another VM may have been given the disks of any VM there.
  const graceUs = longestGraceUs(context, node, fence === undefined ? null : vm);
  if (graceUs === 0 || fence?.isOff === true) return 0;
  const leaseEndUs = fence?.leaseEndUs ?? masterState.leaseEnds[node]?.atUs ?? nowUs + state.config.tokenUs;
  return leaseEndUs + Math.ceil(graceUs * (1 + 2 * CLOCK_RATE_ERROR));
}

/**
 * Whether the grace of a fenced or removed host has ended. A host that is readmitted before that renews its gates without
 * an order, so the view must be known to have held until then.
 */
export function hasGraceEnded(context: RelocatorContext, node: NodeId, vm: VmId | null): boolean {
  const endUs = graceEndUs(context, node, vm);
  if (context.quorumStatus.viewHeldAtUs >= endUs) return true;
  if (!waitsUntil(context, endUs)) wakeAt(context, context.nowUs + context.state.config.tokenUs / 10);
  return false;
}

/** Retains the end of each fenced host's lease, because the quorum-evaluator forgets a host that leaves the node list. */
export function noteLeaseEnds({ state, masterState, quorumStatus, nowUs }: RelocatorContext): void {
  const { view, members, fences } = quorumStatus;
  const ends = hostsWithGrace(state).flatMap(
    (node): (readonly [NodeId, MasterState["leaseEnds"][NodeId]])[] => {
      const atUs = fences.find((each) => each.node === node)?.leaseEndUs;
      if (atUs !== undefined) return [[node, { atUs, view }] as const];
      if (state.config.nodes.includes(node) || members.includes(node)) return [];
      // Under another view the host may have been a member again. It can leave the list up to a token before its lease ends.
      const known = masterState.leaseEnds[node];
      const isValid = known !== undefined && (known.view === null || compareViews(known.view, view) === 0);
      return [[node, { atUs: isValid ? known.atUs : nowUs + state.config.tokenUs, view: null }] as const];
    },
  );
  masterState.leaseEnds = Object.fromEntries(ends);
}

/** Returns the part of a host's assignment that sets its grace. */
export function graceFieldFor(context: RelocatorContext, node: NodeId): Pick<VmAssignment, "grace"> {
  const grace = context.state.cluster.desired?.grace;
  if (grace == null || !isGraceKnown(context)) return {};
  const { nodes, ...times } = grace.granted;
  return { grace: { epoch: grace.epoch, ...(nodes.includes(node) ? times : { defaultUs: 0, vms: {} }) } };
}
