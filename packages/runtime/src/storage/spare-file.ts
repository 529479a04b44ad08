/** Replaces a file on a full disk, in blocks that a spare file has kept for that (ADR 108). */
import { link, open, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { writeFailure, writeFileDurably } from "./durable-file.ts";

/** The names take turns, because the replaced file needs one while the spare still has the other. */
function spareNames(path: string): [string, string] {
  return [`${path}.spare0`, `${path}.spare1`];
}

async function findSpare(path: string): Promise<{ name: string; other: string; size: number } | null> {
  const [first, second] = spareNames(path);
  for (const [name, other] of [
    [first, second],
    [second, first],
  ] as const) {
    const found = await stat(name).catch(() => null);
    // A crash can leave a spare's name on the file itself, which must never be overwritten.
    if (found?.nlink === 1) return { name, other, size: found.size };
  }
  return null;
}

export async function removeReservedStateFile(path: string): Promise<void> {
  for (const name of [path, ...spareNames(path)]) await rm(name, { force: true });
}

export function isOutOfSpace(error: unknown): boolean {
  const code = ((error as Error).cause as NodeJS.ErrnoException | undefined)?.code;
  return code === "ENOSPC" || code === "EDQUOT";
}

/** Makes the spare at least this large, if the disk allows. It never throws. */
export async function keepSpare(path: string, bytes: number): Promise<void> {
  const spare = await findSpare(path);
  if (spare !== null && spare.size >= bytes) return;
  await writeFileDurably(spare?.name ?? spareNames(path)[0], " ".repeat(bytes)).catch(() => undefined);
}

/**
 * Gives the guarantees of `writeFileDurably` without a new block, and keeps the replaced file as the next spare. `fill` returns
 * the content, which must be at least that long. Returns false if there is no spare. Throws QuorateError DISK_FULL.
 */
export async function replaceBySpare(path: string, fill: (bytes: number) => string): Promise<boolean> {
  const spare = await findSpare(path);
  if (spare === null) return false;
  try {
    await using directory = await open(dirname(path), "r");
    // Until the last rename is on disk, a power cut would make the spare the file again.
    await directory.sync();
    await using file = await open(spare.name, "r+");
    await file.writeFile(fill(spare.size));
    await file.sync();
    await rm(spare.other, { force: true });
    await link(path, spare.other);
    await rename(spare.name, path);
    await directory.sync();
    return true;
  } catch (error) {
    throw writeFailure(path, error);
  }
}
