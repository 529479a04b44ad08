import { accessSync, constants, statfsSync } from "node:fs";

/** A file system with less free space counts as full. Each single write of a node is smaller than this. */
export const LOW_SPACE_BYTES = 1024 * 1024;

/**
 * Returns the free space of a directory's file system, or null if it cannot be determined. A read-only mount, which the
 * kernel falls back to after a disk error, has 0 bytes. It never throws.
 */
export function freeSpaceBytes(directory: string): number | null {
  if (isReadOnly(directory)) return 0;
  try {
    const { bavail, bsize } = statfsSync(directory);
    return bavail * bsize;
  } catch {
    return null;
  }
}

function isReadOnly(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EROFS";
  }
}
