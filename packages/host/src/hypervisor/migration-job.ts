/** Builds virsh's arguments for a live migration, and interprets its progress and errors. */
import { type MigrationProgress, QuorateError, quotedForShell } from "@quorate/contracts";

const MIB = 1024 * 1024;

/**
 * --suspend keeps the target paused until the master's order. --unsafe is needed because libvirt recognises only a few
 * kinds of shared storage; the caller knows that the storage is shared. Auto-converge throttles a guest only while it
 * dirties memory faster than half the bandwidth. It reaches full throttle after ten rounds with these values and after
 * eighteen with QEMU's defaults, and a round can take minutes.
 */
export function migrationFlags(bandwidthMibPerS: number | undefined, isPaused: boolean): string[] {
  const converge = ["--auto-converge", "--auto-converge-initial", "30", "--auto-converge-increment", "20"];
  const limit =
    bandwidthMibPerS === undefined || bandwidthMibPerS === 0 ? [] : ["--bandwidth", String(bandwidthMibPerS)];
  return [
    ...(isPaused ? [] : ["--live", ...converge]),
    "--p2p",
    "--suspend",
    "--abort-on-error",
    "--unsafe",
    ...limit,
  ];
}

/** Parses `virsh domjobinfo --rawstats`. Returns null if neither memory nor disks are being sent. */
export function parseMigrationProgress(text: string): MigrationProgress | null {
  const stats = new Map(
    [...text.matchAll(/^(\w+): (\d+)$/gm)].map(([, name, value]) => [name, Number(value)]),
  );
  const stat = (name: string) => stats.get(name) ?? 0;
  const mib = (bytes: number) => Math.round(bytes / MIB);
  const hasDisks = stat("disk_total") > 0;
  if (!hasDisks && (stat("memory_total") === 0 || stat("memory_iteration") === 0)) return null;
  return {
    ...(hasDisks && { disks: { totalMib: 0, sentMib: 0, differingMib: mib(stat("disk_remaining")) } }),
    elapsedMs: stat("time_elapsed"),
    totalMib: mib(stat("memory_total")),
    remainingMib: mib(stat("memory_remaining")),
    sentMib: mib(stat("memory_processed")),
    round: stat("memory_iteration"),
    sentMibPerS: mib(stat("memory_bps")),
    dirtyMibPerS: mib(stat("memory_dirty_rate") * stat("memory_page_size")),
    throttlePercent: stat("auto_converge_throttle"),
  };
}

/** libvirt migrates no VM for which it keeps a snapshot's metadata, and `blockcommit` leaves that metadata behind. */
export function snapshotObstacle(name: string, snapshots: readonly string[]): { why: string; hint: string } {
  const commands = snapshots.map(
    (snapshot) =>
      `virsh snapshot-delete ${quotedForShell(name)} --metadata --snapshotname ${quotedForShell(snapshot)}`,
  );
  return {
    why: `libvirt migrates no VM with snapshot metadata, and has that of ${snapshots.join(", ")}`,
    hint: `Remove the metadata on the VM's host, which changes no disk: ${commands.join("; ")}`,
  };
}

/** The error of a failed migration, with the best hint that is known. */
export function migrationRefused(
  name: string,
  error: QuorateError,
  snapshots: readonly string[],
): QuorateError {
  const refused = (message: string, hint: string) =>
    new QuorateError("MIGRATION_REFUSED", message, hint, { cause: error });
  if (snapshots.length > 0) {
    const { why, hint } = snapshotObstacle(name, snapshots);
    return refused(`${why}.`, hint);
  }
  // The other hints of virsh's errors are about starting a VM on this host.
  const isSameHost = /migrate guest to the same host/i.test(error.message);
  return refused(
    error.message,
    isSameHost ? error.hint : "The VM keeps running on its current host. Try again.",
  );
}
