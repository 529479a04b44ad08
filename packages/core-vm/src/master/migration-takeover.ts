/** How a new master continues the live migrations that it finds in the hosts' reports. */
import { comparePlacements, type NodeId, type PlacementName, type VmId } from "@quorate/contracts";
import type { VmEntry, RelocatorContext } from "./state.ts";
import { instanceAt, isFenced, isSameInstance, newestRecord, recordAt } from "./queries.ts";
import { samePlacement } from "../placement.ts";
import { changeState, type Migration } from "./vm-state.ts";

/**
 * Returns the owner of a VM whose migration has ended on the source, while the target has not reported it complete or
 * the source has not yet stored where it went. The owner is still the source, so that ownership passes by the same rule
 * as under a single master. Call this only when every host has answered or is fenced.
 */
export function sourceOfEndingMove(
  context: RelocatorContext,
  vm: VmId,
): { node: NodeId; placement: PlacementName } | null {
  const newest = newestRecord(context, vm);
  if (newest === null || endingMove(context, vm, newest.node) === null) return null;
  return { node: newest.node, placement: newest.record.placement };
}

function endingMove(
  context: RelocatorContext,
  vm: VmId,
  source: NodeId,
): Pick<Migration, "to" | "target"> | null {
  const record = recordAt(context, source, vm);
  if (record === null || isFenced(context, source)) return null;
  const instance = instanceAt(context, source, vm);
  const hasStopped =
    isSameInstance(instance, record.placement) &&
    (instance.state === "moved-out" || instance.state === "ended");
  for (const to of context.nodes) {
    const arriving = instanceAt(context, to, vm);
    const target = arriving?.state.startsWith("incoming") === true ? arriving.placement : null;
    if (to === source || target === null || isFenced(context, to)) continue;
    if (comparePlacements(target, record.placement) <= 0) continue;
    if (record.released === null ? hasStopped : samePlacement(record.released.to, target))
      return { to, target };
  }
  return null;
}

/** Adds to the entry of a newly recognised VM the migration that it is in, if any. */
export function takeOverMove(context: RelocatorContext, entry: VmEntry): void {
  const { vm } = entry;
  const { owner } = entry.state;
  if (owner === null) return;
  const reported = instanceAt(context, owner, vm)?.migration;
  const move = reported ?? endingMove(context, vm, owner);
  if (move === null) return;
  const { to, target } = move;
  entry.mark = reported?.mark;
  const cancelled = reported?.cancelling === true;
  const migration = { to, target, sinceUs: context.nowUs, leftAtUs: null, cancelled, awaitsTarget: true };
  const message = `The move of ${vm} from node ${owner} to node ${to} goes on under this master.`;
  context.recordReason("VM_MOVE_TAKEN_OVER", message, { vm, from: owner, to });
  changeState(context, entry, { name: "migrating", owner, migration });
}
