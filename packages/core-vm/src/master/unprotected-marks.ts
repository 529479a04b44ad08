/**
 * The master's side of the marks, with which VMs run without a lease (ADR 114). The owner's record may not reach a later
 * master, so a mark counts once it is in the cluster's records, which every master reads before it starts a VM.
 */
import {
  givesUpFailover,
  isPreviousRelease,
  type NodeId,
  type VmAssignment,
  type VmId,
} from "@quorate/contracts";
import type { VmIndex } from "../cluster/vm-index.ts";
import { desiredOf } from "../desired.ts";
import { runsHandedBack, samePlacement } from "../placement.ts";
import type { RelocatorContext, RelocatorState } from "./state.ts";

/** Returns the node on which the VM may be running without a lease. */
export function unprotectedOn({ known }: RelocatorContext, vm: VmId): NodeId | undefined {
  const newest = known.newest.get(vm);
  return newest?.record.unprotected === undefined ? undefined : newest.node;
}

/** The entry of a new VM with a forgotten VM's name still has that one's mark, but no longer names its host. */
export function mayRunUnprotected(context: RelocatorContext, node: NodeId, vm: VmId): boolean {
  const marked = unprotectedOn(context, vm);
  return marked !== undefined && (marked === node || (entryOf(context, vm)?.createdBy ?? 0) > 0);
}

/** Every waiting VM asks for these hosts, and finding them takes a pass over all VMs. */
const WITHOUT_FAILOVER = new WeakMap<VmIndex["newest"], ReadonlySet<NodeId>>();

/** A bound VM counts only if a stop of Quorate has left it running. A released one holds up no failover, like any unmanaged VM. */
export function hasUnprotected({ known: { newest } }: RelocatorContext, node: NodeId): boolean {
  const find = () =>
    new Set(
      newest
        .values()
        .filter(
          ({ record }) =>
            (givesUpFailover(record) || record.unprotected?.stays === true) && !runsHandedBack(record),
        )
        .map((each) => each.node),
    );
  return WITHOUT_FAILOVER.getOrInsertComputed(newest, find).has(node);
}

/** Whether the cluster's records have the mark of the VM's newest record. */
export function isMarkCommitted(context: RelocatorContext, vm: VmId): boolean {
  const record = context.known.newest.get(vm)?.record;
  if (record?.unprotected === undefined) return false;
  const { placement, unprotected } = entryOf(context, vm)?.record ?? {};
  return samePlacement(placement, record.placement) && unprotected?.revision === record.unprotected.revision;
}

/** Returns the part of a host's assignment that says which VMs it marks. 1.1.0 would take each mark for an operator's. */
export function markFieldFor(
  { state, quorumStatus }: RelocatorContext,
  node: NodeId,
): Pick<VmAssignment, "mayMark"> {
  if (mayHavePreviousRelease(state)) return {};
  const { reports } = state.cluster;
  const isEnding = quorumStatus.members.some((each) => each !== node && reports[each]?.takesQuorum === true);
  return { mayMark: isEnding ? "all" : "bound" };
}

/** Whether a host runs 1.1.0, or is about to go back to it. */
export function mayHavePreviousRelease({ config, cluster: { reports } }: RelocatorState): boolean {
  return config.nodes.some((each) => isPreviousRelease(reports[each]) || reports[each]?.goesBack === true);
}

function entryOf({ state }: RelocatorContext, vm: VmId) {
  return desiredOf(state.cluster.desired?.vms ?? {}, vm);
}
