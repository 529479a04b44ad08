/** The master's part in moves that a backup holds up. The VM's host looks for one when it gets the order to move. */
import type { VmId } from "@quorate/contracts";
import { instanceAt, isLeaving, isSameInstance } from "./queries.ts";
import type { EntryIn, OwnedEntry, RelocatorContext } from "./state.ts";
import { changeState, destinationOf } from "./vm-state.ts";

/** Returns a clause about the backup that the VM's host reports, or null. */
export function backupOf(context: RelocatorContext, { vm, state, placement }: OwnedEntry): string | null {
  const instance = instanceAt(context, state.owner, vm);
  if (!isSameInstance(instance, placement) || instance.backup === undefined) return null;
  return `it is being backed up: ${instance.backup}`;
}

/** Ends a move that its source has not begun because of a backup. That is no failure. Returns whether it did. */
export function withdrawForBackup(
  context: RelocatorContext,
  entry: EntryIn<"migrating" | "restarting">,
): boolean {
  const { vm, mark, state } = entry;
  const [why, to] = [backupOf(context, entry), destinationOf(state)];
  if (why === null || to === null || mark === undefined || isLeaving(context, state.owner)) return false;
  entry.retryAtUs = context.nowUs;
  changeState(context, entry, { name: "placed", owner: state.owner });
  if (mark.cause === "drain") return true;
  context.masterState.refusals[vm] = { to, why };
  context.recordReason("VM_MOVE_FAILED", `${vm} is not moved to node ${to}: ${why}.`, { vm, to });
  return true;
}

/** Whether the drain of the VM's host waits for a backup. The reason is recorded once for each wait. */
export function drainWaitsForBackup(context: RelocatorContext, entry: OwnedEntry): boolean {
  const why = backupOf(context, entry);
  const isNew = why !== entry.backupWait;
  entry.backupWait = why ?? undefined;
  if (why === null) return false;
  const reason = waitReason(entry.vm, why);
  context.state.blocked[entry.vm] = reason;
  if (isNew) context.reasons.push(reason);
  return true;
}

function waitReason(vm: VmId, why: string) {
  const message = `${vm} waits to be moved, because ${why}. The drain goes on when that has ended.`;
  return { code: "VM_WAITS_FOR_BACKUP", message, facts: { vm } } as const;
}
