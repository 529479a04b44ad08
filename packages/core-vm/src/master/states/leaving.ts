import { withdrawForBackup } from "../backup-waits.ts";
import { type EntryIn, isIn, type RelocatorContext } from "../state.ts";
import { dropOwner } from "../vm-state.ts";
import { watchPlacement } from "./placement-end.ts";

/**
 * Handles the states in which the owner was ordered to end the VM. They differ only in that order. The end is not a
 * failure, so it is not counted and needs no back-off.
 */
export function reviewLeaving(
  context: RelocatorContext,
  entry: EntryIn<"restarting" | "stopping-with-host" | "stranded">,
): void {
  if (isIn(entry, "restarting") && withdrawForBackup(context, entry)) return;
  if (watchPlacement(context, entry) !== null) dropOwner(context, entry);
}
