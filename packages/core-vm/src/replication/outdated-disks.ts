import type { Replication } from "@quorate/contracts";

/**
 * Warns of each path at which an ended replication has left old data. The outdated file often has the familiar name, and
 * the current one a generated name.
 */
export function outdatedDiskWarnings(records: Iterable<Replication>, paths: readonly string[]): string[] {
  const warnings = new Map<string, string>();
  for (const { end, disks, copies } of records) {
    const current = copies.filter(({ isCurrent, stage }) => isCurrent || stage === "source");
    const [kept] = current;
    if (end !== "ended" || kept === undefined) continue;
    for (const [volume, disk] of disks.entries()) {
      const used = [disk.path, ...copies.flatMap((copy) => copy.paths[volume] ?? [])];
      for (const path of paths.filter((each) => used.includes(each))) {
        if (current.some((copy) => copy.paths[volume] === path)) continue;
        warnings.set(
          path,
          `${path} has old data, unless it has been replaced: when its replication ended, the current copy was ${kept.paths[volume]} on node ${kept.node}`,
        );
      }
    }
  }
  return [...warnings.values()];
}
