/**
 * An operator's cancellation of a live migration or a restart, and the pause before a drain retries a cancelled or stalled
 * migration.
 */
import { type Issuer, quotedForShell, type VmId } from "@quorate/contracts";
import type { VmEntry, OwnedEntry, MasterState, RelocatorContext } from "./state.ts";
import { waitsUntil, wakeAt } from "@quorate/core-step";
import { updateMigration } from "./vm-state.ts";

/** Each attempt slows the guest down and fills the network, so a drain does not repeat it at once. */
export const DRAIN_PAUSE_US = 600_000_000;

/** Only notes the cancellation, so that it can also be called while the master lease has briefly lapsed. */
export function cancelMove(masterState: MasterState, vm: VmId, nowUs: number): void {
  const entry = masterState.table[vm];
  const asked = masterState.moves[vm];
  if (entry === undefined) return;
  delete masterState.moves[vm];
  if (asked !== undefined) masterState.refusals[vm] = { to: asked.to, why: "an operator cancelled the move" };
  updateMigration(entry, { cancelled: true, byOperator: true });
  const { state } = entry;
  if (state.name === "restarting" && state.restart.hasFailed !== true)
    Object.assign(entry, { state: { ...state, restart: { ...state.restart, isCancelled: true } } });
  entry.drainPausedUntilUs = nowUs + DRAIN_PAUSE_US;
}

export function recordCancellation(context: RelocatorContext, vm: VmId, by: Issuer | undefined): void {
  const what = context.masterState.table[vm]?.state.name === "restarting" ? "restart" : "move";
  context.recordReason("VM_MOVE_CANCELLED", `An operator cancelled the ${what} of ${vm}.`, { vm }, by);
}

/** The end of a drain ends its pauses, so that a new drain tries at once. */
export function endDrainPause({ state }: RelocatorContext, entry: OwnedEntry): void {
  if (!state.config.policy.blocked.includes(entry.state.owner)) entry.drainPausedUntilUs = 0;
}

export function isDrainPaused(context: RelocatorContext, entry: VmEntry): boolean {
  const { vm, moveFailure, drainPausedUntilUs } = entry;
  if (!waitsUntil(context, drainPausedUntilUs)) return false;
  const minutes = Math.ceil((drainPausedUntilUs - context.nowUs) / 60_000_000);
  wakeAt(context, drainPausedUntilUs - (minutes - 1) * 60_000_000);
  const now =
    moveFailure === null ? "" : ` To try now: quorate vm move ${quotedForShell(vm)} ${moveFailure.to}`;
  const message = `${vm} stays for now, because its move was cancelled or made no progress. The drain tries again in ${minutes} min.${now}`;
  context.state.blocked[vm] = { code: "VM_MOVE_WAITS", message, facts: { vm } };
  return true;
}
