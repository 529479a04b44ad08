/** How a new master continues the live migrations that it finds in the hosts' reports. */
import type { NodeId, PlacementName, VmId } from "@quorate/contracts";
import type { Entry, Moving, RelocatorTurn } from "./relocator-state.ts";
import { instanceAt, isFenced, isSameInstance, newestRecord, recordAt } from "./survey.ts";
import { comparePlacements, samePlacement } from "./words.ts";

/**
 * Returns the owner of a VM whose migration has ended on the source, while the target has not reported it complete or
 * the source has not yet stored where it went. The owner is still the source, so that ownership passes by the same rule
 * as under a single master. Call this only when every host has answered or is fenced.
 */
export function sourceOfEndingMove(
  turn: RelocatorTurn,
  vm: VmId,
): { node: NodeId; placement: PlacementName } | null {
  const newest = newestRecord(turn, vm);
  if (newest === null || endingMove(turn, vm, newest.node) === null) return null;
  return { node: newest.node, placement: newest.record.placement };
}

function endingMove(turn: RelocatorTurn, vm: VmId, source: NodeId): Pick<Moving, "to" | "target"> | null {
  const record = recordAt(turn, source, vm);
  if (record === null || isFenced(turn, source)) return null;
  const copy = instanceAt(turn, source, vm);
  const hasStopped =
    isSameInstance(copy, record.placement) && (copy.state === "moved-out" || copy.state === "ended");
  for (const to of turn.nodes) {
    const arriving = instanceAt(turn, to, vm);
    const target = arriving?.state.startsWith("incoming") === true ? arriving.placement : null;
    if (to === source || target === null || isFenced(turn, to)) continue;
    if (comparePlacements(target, record.placement) <= 0) continue;
    if (record.released === null ? hasStopped : samePlacement(record.released.to, target))
      return { to, target };
  }
  return null;
}

/** Adds to the entry of a newly recognised VM the migration that it is in, if any. */
export function takeOverMove(turn: RelocatorTurn, entry: Entry): void {
  const { vm, owner } = entry;
  if (owner === null) return;
  const reported = instanceAt(turn, owner, vm)?.migration;
  const move = reported ?? endingMove(turn, vm, owner);
  if (move === null) return;
  const { to, target } = move;
  const calledOff = reported?.cancelling === true;
  entry.moving = { to, target, sinceUs: turn.nowUs, leftAtUs: null, calledOff, awaitsTarget: true };
  const message = `The live migration of ${vm} from node ${owner} to node ${to} goes on under this master.`;
  turn.say("VM_MOVE_TAKEN_OVER", message, { vm, from: owner, to });
}
