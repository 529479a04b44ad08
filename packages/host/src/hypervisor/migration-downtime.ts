/**
 * Chooses for how long QEMU may pause a guest for the last round of its migration. QEMU uses all of that time, also for an
 * idle guest, so the limit begins low. It never exceeds QEMU's default, and one that an administrator has set is kept.
 */
import type { MigrationProgress } from "@quorate/contracts";
import type { LibvirtClient } from "./libvirt-client.ts";

export const FIRST_DOWNTIME_MS = 30;
const SECOND_DOWNTIME_MS = 110;
export const DEFAULT_DOWNTIME_MS = 300;

type Sample = Pick<MigrationProgress, "round" | "throttlePercent">;

/** Several rounds between two samples are short ones, which a higher limit would end. That beats throttling the guest. */
export function nextDowntimeMs(limitMs: number, before: Sample | null, now: Sample): number {
  if (now.throttlePercent > 0) return DEFAULT_DOWNTIME_MS;
  if (now.round - (before?.round ?? 1) < 2) return limitMs;
  return limitMs === FIRST_DOWNTIME_MS ? SECOND_DOWNTIME_MS : DEFAULT_DOWNTIME_MS;
}

/** It never throws, because a migration works with any of these limits. */
export async function setDowntime(libvirt: LibvirtClient, name: string, limitMs: number): Promise<void> {
  const run = (verb: string, ...values: string[]) =>
    libvirt.runOnActive(name, (domain) => [verb, domain, ...values]).catch(() => null);
  const setMs = Number(await run("migrate-getmaxdowntime"));
  if (setMs !== limitMs && [FIRST_DOWNTIME_MS, SECOND_DOWNTIME_MS, DEFAULT_DOWNTIME_MS].includes(setMs))
    await run("migrate-setmaxdowntime", String(limitMs));
}
