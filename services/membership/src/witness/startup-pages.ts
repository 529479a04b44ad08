import { readFileSync } from "node:fs";

const MADV_DONTNEED = 4;

/**
 * Drops the mapped pages of Node's executable and libraries. Most were needed only at start-up, and they are two thirds
 * of a small process's memory. The kernel maps a page again when it is used. Returns the size of the ranges that were
 * released.
 *
 * Only the witness does this. A host's services keep their pages, because a dropped page might have to be read from
 * disk during a failover.
 */
export async function releaseStartupPages(): Promise<number> {
  const { dlopen } = await import("node:ffi");
  const { functions } = dlopen(null, {
    madvise: { arguments: ["u64", "u64", "i32"], return: "i32" },
  });
  let bytes = 0;
  for (const { from, length } of cleanFileMappings(readFileSync("/proc/self/smaps", "utf8")))
    if (functions.madvise(from, length, MADV_DONTNEED) === 0) bytes += Number(length);
  return bytes;
}

function isNone(part: string, kind: string): boolean {
  return new RegExp(`^${kind}: +0 kB$`, "m").test(part);
}

/**
 * The read-only file mappings in which no page was ever written. The others hold what the loader put there, which would
 * be lost.
 */
export function cleanFileMappings(smaps: string): { from: bigint; length: bigint }[] {
  return smaps.split(/\n(?=[0-9a-f]+-[0-9a-f]+ )/).flatMap((part) => {
    const [, from, to] = /^([0-9a-f]+)-([0-9a-f]+) r-[x-]p \S+ \S+ \d+ +\//.exec(part) ?? [];
    if (from === undefined || to === undefined) return [];
    if (!["Anonymous", "Swap"].every((kind) => isNone(part, kind))) return [];
    return [{ from: BigInt(`0x${from}`), length: BigInt(`0x${to}`) - BigInt(`0x${from}`) }];
  });
}
