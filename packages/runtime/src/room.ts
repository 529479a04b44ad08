import { accessSync, constants, statfsSync } from "node:fs";

/** Less than this is as good as full: what a node writes at once is smaller. */
export const LITTLE_ROOM_BYTES = 1024 * 1024;

/**
 * Bytes that the file system of a folder still takes, none when it is mounted read-only, as the kernel does after an
 * error of the disk; null when that cannot be known. Never throws.
 */
export function roomInBytes(directory: string): number | null {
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
