import type { NodeId, VmId } from "@quorate/contracts";
import { whyNotMoved } from "../master/begin-moves.ts";
import { withDisksAlong } from "../master/disk-moves.ts";
import { forecastContext, newestRecord } from "../master/queries.ts";
import { isIn, type RelocatorState } from "../master/state.ts";
import { whyNotMovedStopped } from "../master/stopped-moves.ts";

/** Returns why the master would refuse to move the VM with its disks now, as a clause, or null. */
export function whyNotMovedWithDisks(
  state: RelocatorState,
  vm: VmId,
  to: NodeId,
  nowUs: number,
): string | null {
  const { masterState, quorumStatus } = state;
  if (masterState === null || quorumStatus === null) return "there is no master";
  const context = forecastContext({ ...state, masterState, quorumStatus }, nowUs);
  const [entry, stored] = [context.masterState.table[vm], newestRecord(context, vm)];
  if (stored?.record.wanted === "stopped") return whyNotMovedStopped(context, stored, to);
  if (entry === undefined || stored === null || !isIn(entry, "placed")) return "it is not running";
  return whyNotMoved(context, entry, withDisksAlong(stored), to);
}
