const BASE_MS = 60_000;
/** QEMU answers only once it has touched all memory that is locked or preallocated. One thread does about 1 GiB/s. */
const PER_GIB_MS = 4000;

/** How long QEMU may take to come up, for a start or as the target of a live migration. */
export function startLimitMs(memoryMib: number): number {
  return BASE_MS + Math.floor(memoryMib / 1024) * PER_GIB_MS;
}
