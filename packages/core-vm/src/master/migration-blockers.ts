/** Keeps the master from planning a live migration that libvirt would refuse, whatever the target. */
import type { Reason } from "@quorate/contracts";
import { restartHint } from "./migration-cpu.ts";
import { isLeaving } from "./queries.ts";
import type { RelocatorContext, VmEntry } from "./state.ts";

/** Returns a clause, or null if the VM's host reports no blocker. 1.1.0 reports none. */
export function whyNotMigratable(
  { state }: RelocatorContext,
  { vm, state: { owner } }: VmEntry,
): string | null {
  const reported = owner === null ? undefined : state.cluster.reports[owner]?.migrationBlockers;
  const why = reported?.find((each) => each.vm === vm)?.why;
  return why === undefined ? null : `libvirt would refuse to migrate ${vm}: ${why}`;
}

export function notMigratableReason(context: RelocatorContext, entry: VmEntry): Reason | null {
  const why = whyNotMigratable(context, entry);
  if (why === null) return null;
  const hint = isLeaving(context, entry.state.owner ?? 0) ? "" : ` ${restartHint(entry)}`;
  return { code: "VM_NOT_MIGRATABLE", message: `${why}.${hint}`, facts: { vm: entry.vm } };
}
