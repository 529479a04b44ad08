/**
 * The guest of the storage tests (assets/block-writer.s), and the check of its disk.
 *
 * Each boot is a run, numbered from 1. Run R writes its blocks 0, 1, 2, … once each, to the sectors from R * RUN_BLOCKS
 * on, so no run hides what another wrote. A block has four 16-bit words: a mark, the run, its number, and how many blocks
 * of the previous run were on the disk when this run began. The new run also changes the mark of the last of those.
 * Whatever differs from that later is a late write, and no clock is needed to tell.
 */
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { command } from "../command.ts";
import { ASSETS } from "../paths.ts";

const SECTOR_BYTES = 512;
/** At nine ticks of 55 ms for each block, a run has room for an hour. */
const LAYOUT = { RUN_BLOCKS: 8192, TICKS_PER_BLOCK: 9, WRITTEN: 0x5751, SEALED: 0x5351 };
export const RUN_BYTES = LAYOUT.RUN_BLOCKS * SECTOR_BYTES;
const MAX_RUNS = 127;
export const WRITER_DISK_BYTES = (MAX_RUNS + 1) * RUN_BYTES;

export type Block = { run: number; number: number };
export type WriteVerdict = {
  /** Acknowledged blocks that are not on the disk, or were not when the next run began. */
  lost: Block[];
  /** Blocks that landed after the next run had begun. */
  late: Block[];
};

/** Returns the first sector of the guest's disk. The rest must be zeros. */
export async function assembleWriter(): Promise<Buffer> {
  using directory = mkdtempDisposableSync(join(tmpdir(), "quorate-writer-"));
  const [object, sector] = [join(directory.path, "object"), join(directory.path, "sector")];
  const constants = Object.entries(LAYOUT).map(([name, value]) => `--defsym=${name}=${value}`);
  await command(["as", "--32", ...constants, "-o", object, join(ASSETS, "block-writer.s")]);
  await command(["ld", "-melf_i386", "-Ttext=0x7c00", "-e0x7c00", "--oformat=binary", "-o", sector, object]);
  return readFileSync(sector);
}

/** Parses a line of the guest's serial port. Returns null for a line that a power cut has left incomplete. */
export function parseAcknowledgement(line: string): Block | null {
  const [, run, number] = /([0-9a-f]{4})([0-9a-f]{4})$/.exec(line) ?? [];
  if (run === undefined || number === undefined) return null;
  return { run: Number.parseInt(run, 16), number: Number.parseInt(number, 16) };
}

/** `disk` must have been read after the acknowledgements arrived. It may end anywhere after the last block. */
export function checkWrites(disk: Buffer, acknowledged: readonly Block[]): WriteVerdict {
  const isLost = (block: Block) =>
    readBlock(disk, block) === null || block.number >= (seenByNextRun(disk, block.run) ?? Infinity);
  const runs = Array.from({ length: Math.ceil(disk.length / RUN_BYTES) }, (_, index) => index + 1);
  return { lost: acknowledged.filter(isLost), late: runs.flatMap((run) => lateBlocks(disk, run)) };
}

function lateBlocks(disk: Buffer, run: number): Block[] {
  const seen = seenByNextRun(disk, run);
  if (seen === null) return [];
  const fromSealed = Array.from({ length: LAYOUT.RUN_BLOCKS - seen + 1 }, (_, index) => seen - 1 + index);
  return fromSealed
    .map((number) => ({ run, number }))
    .filter((block) => readBlock(disk, block)?.isSealed === false);
}

function seenByNextRun(disk: Buffer, run: number): number | null {
  return readBlock(disk, { run: run + 1, number: 0 })?.seen ?? null;
}

function readBlock(disk: Buffer, { run, number }: Block): { isSealed: boolean; seen: number } | null {
  const offset = run * RUN_BYTES + number * SECTOR_BYTES;
  if (offset + SECTOR_BYTES > disk.length) return null;
  const word = (index: number) => disk.readUInt16LE(offset + 2 * index);
  const isMarked = word(0) === LAYOUT.WRITTEN || word(0) === LAYOUT.SEALED;
  if (!isMarked || word(1) !== run || word(2) !== number) return null;
  return { isSealed: word(0) === LAYOUT.SEALED, seen: word(3) };
}
