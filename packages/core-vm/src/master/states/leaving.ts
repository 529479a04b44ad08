import { withdrawForBackup } from "../backup-waits.ts";
import { instanceAt, isLeaving, isSameInstance } from "../queries.ts";
import { type EntryIn, isIn, type RelocatorContext } from "../state.ts";
import { changeState, dropOwner } from "../vm-state.ts";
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
  else withdrawIfUnwanted(context, entry);
}

/** Otherwise a guest that ignores the request would be asked for ever, although the reason for that has passed. */
function withdrawIfUnwanted(
  context: RelocatorContext,
  entry: EntryIn<"restarting" | "stopping-with-host" | "stranded">,
): void {
  const { vm, state, placement, mark } = entry;
  if (state.name === "stranded" || isLeaving(context, state.owner)) return;
  const instance = instanceAt(context, state.owner, vm);
  if (!isSameInstance(instance, placement) || instance.state === "ended") return;
  if (state.name === "restarting" && state.restart.isCancelled === true)
    context.masterState.refusals[vm] = {
      to: state.restart.to,
      why: "an operator withdrew its stop",
      isCancelled: true,
    };
  else if (state.name === "restarting") {
    const isDrainOver = mark?.cause === "drain" && !context.state.config.policy.blocked.includes(state.owner);
    if (!isDrainOver || instance.stopping?.isOverdue !== true) return;
  }
  changeState(context, entry, { name: "placed", owner: state.owner });
}
