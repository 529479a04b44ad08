import type { MigrationProgress } from "@quorate/contracts";

/** One line on a live migration's progress. It has no percentage, because a busy guest adds to what is left in each round. */
export function migrationText(progress: MigrationProgress): string {
  const { round, remainingMib, totalMib, sentMibPerS, dirtyMibPerS, throttlePercent, elapsedMs } = progress;
  return [
    `${Math.round(elapsedMs / 1000)} s, round ${round}`,
    `${remainingMib} of ${totalMib} MiB left at ${sentMibPerS} MiB/s`,
    ...(dirtyMibPerS === 0 ? [] : [`the guest changes ${dirtyMibPerS} MiB/s`]),
    ...(throttlePercent === 0 ? [] : [`slowed down by ${throttlePercent} %`]),
  ].join(", ");
}
