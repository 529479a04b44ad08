/** Keeps the master from planning a live migration that libvirt would refuse, or that would cut a NIC off, whatever the target. */
import type { Reason } from "@quorate/contracts";
import { whyKeptByAddedNic } from "./host-networks.ts";
import { restartHint } from "./migration-cpu.ts";
import { isLeaving, newestRecord } from "./queries.ts";
import type { RelocatorContext, VmEntry } from "./state.ts";

/** Returns a clause, or null if the VM's host reports nothing of the kind, as 1.1.0 never does. */
export function whyNotMigratable(
  context: RelocatorContext,
  { vm, state: { owner } }: VmEntry,
): string | null {
  const reported = owner === null ? undefined : context.state.cluster.reports[owner]?.migrationBlockers;
  const why = reported?.find((each) => each.vm === vm)?.why;
  if (why !== undefined) return `libvirt would refuse to migrate ${vm}: ${why}`;
  const record = newestRecord(context, vm)?.record;
  return record?.started?.addedNics === undefined ? null : whyKeptByAddedNic(context, record);
}

export function notMigratableReason(context: RelocatorContext, entry: VmEntry): Reason | null {
  const why = whyNotMigratable(context, entry);
  if (why === null) return null;
  const hint = isLeaving(context, entry.state.owner ?? 0) ? "" : ` ${restartHint(entry)}`;
  return { code: "VM_NOT_MIGRATABLE", message: `${why}.${hint}`, facts: { vm: entry.vm } };
}
