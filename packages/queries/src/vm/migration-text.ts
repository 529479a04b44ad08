import type { MigrationProgress } from "@quorate/contracts";

/** One line on a live migration's progress. It has no percentage, because a busy guest adds to what is left in each round. */
export function migrationText(progress: MigrationProgress): string {
  const { round, remainingMib, totalMib, sentMibPerS, dirtyMibPerS, throttlePercent, elapsedMs } = progress;
  if (round === 0 && progress.disks !== undefined) return disksText(progress.disks, elapsedMs);
  return [
    `${Math.round(elapsedMs / 1000)} s, round ${round}`,
    `${remainingMib} of ${totalMib} MiB left at ${sentMibPerS} MiB/s`,
    ...(dirtyMibPerS === 0 ? [] : [`the guest changes ${dirtyMibPerS} MiB/s`]),
    ...(throttlePercent === 0 ? [] : [`slowed down by ${throttlePercent} %`]),
  ].join(", ");
}

function disksText(
  { totalMib, sentMib }: NonNullable<MigrationProgress["disks"]>,
  elapsedMs: number,
): string {
  const mibPerS = (1000 * sentMib) / Math.max(1, elapsedMs);
  const [elapsed, rate] = [`${Math.round(elapsedMs / 1000)} s`, `at ${Math.round(mibPerS)} MiB/s`];
  if (sentMib >= totalMib)
    return `${elapsed}, disks: ${sentMib} MiB sent ${rate}, now the guest's latest writes`;
  const leftS = Math.ceil((totalMib - sentMib) / mibPerS);
  const left = leftS < 120 ? `${leftS} s` : `${Math.round(leftS / 60)} min`;
  return `${elapsed}, disks: ${sentMib} of ${totalMib} MiB sent${sentMib === 0 ? "" : ` ${rate}, about ${left} left`}`;
}
