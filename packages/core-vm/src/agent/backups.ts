/** A move that can wait does not begin while the VM is being backed up. Only the VM's host can see that. */
import type { VmId, VmOrder } from "@quorate/contracts";
import { orderStep, waitsUntil } from "@quorate/core-step";
import { hasStep } from "./blocked.ts";
import type { VmFacts } from "./facts.ts";
import type { VmContext } from "./state.ts";

const CHECK_EVERY_US = 3_000_000;

/**
 * Whether the order must wait for a backup, or for the look for one. An order without a mark is no move, or one that a fault
 * has forced. A host that is stopping cannot wait either.
 */
export function waitsForBackup(
  context: VmContext,
  facts: VmFacts,
  { mark }: VmOrder & { kind: "migrate" | "stop" },
): boolean {
  if (mark === undefined || context.state.leaving !== null || hasStep(context.state, facts)) return false;
  const { vm, backup } = facts;
  if (backup === undefined) check(context, vm);
  return backup?.sign !== null;
}

/** Follows a backup that was found until it ends, and forgets that there was none. */
export function watchBackup(context: VmContext, facts: VmFacts): void {
  const { vm, backup, instance } = facts;
  if (backup === undefined) return;
  const isHere = instance?.state === "running" || instance?.state === "paused";
  if (isHere && waitsUntil(context, backup.atUs + CHECK_EVERY_US)) return;
  if (isHere && backup.sign !== null) check(context, vm);
  else facts.backup = undefined;
}

/** `sign` is undefined if libvirt did not tell. The move then begins, unless a backup was seen before. */
export function takeBackup({ state, nowUs }: VmContext, vm: VmId, sign: string | null | undefined): void {
  const facts = state.vms[vm];
  if (facts === undefined) return;
  facts.backup = { sign: sign === undefined ? (facts.backup?.sign ?? null) : sign, atUs: nowUs };
}

function check(context: VmContext, vm: VmId): void {
  orderStep(context, `backup:${vm}`, { kind: "check-backup", vm });
}
