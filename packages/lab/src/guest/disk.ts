/** Parses and checks a guest's disk, in the layout that assets/guest-server.pl writes. */

const SECTOR = 512;
const MAGIC = "quorate-guest-1";
const HEAD = 64;

export type WrittenNumber = { number: number; run: string };

export type GuestDisk = {
  sectors: number;
  /** The valid records, by sector. */
  written: ReadonlyMap<number, WrittenNumber>;
  /** Sectors that are neither empty nor hold a valid record that belongs there. */
  torn: number[];
};

export function parseGuestDisk(bytes: Buffer): GuestDisk {
  const sectors = Math.floor(bytes.length / SECTOR);
  const written = new Map<number, WrittenNumber>();
  const torn: number[] = [];
  for (let index = 0; index < sectors; index += 1) {
    const sector = bytes.subarray(index * SECTOR, (index + 1) * SECTOR);
    // Most sectors are empty. The whole sector is scanned only if its first four bytes are zero.
    if (sector.readUInt32BE(0) === 0 && sector.every((byte) => byte === 0)) continue;
    const found = parseSector(sector);
    if (found === null || (found.number - 1) % sectors !== index) torn.push(index);
    else written.set(index, found);
  }
  return { sectors, written, torn };
}

function parseSector(sector: Buffer): WrittenNumber | null {
  let sum = 0;
  for (let offset = 0; offset < HEAD; offset += 4) sum = (sum + sector.readUInt32BE(offset)) >>> 0;
  if (textAt(sector, 0) !== MAGIC || sum !== sector.readUInt32BE(HEAD)) return null;
  return { run: textAt(sector, 32), number: Number(sector.readBigUInt64BE(48)) };
}

function textAt(sector: Buffer, offset: number): string {
  const bytes = sector.subarray(offset, offset + 16);
  const end = bytes.indexOf(0);
  return bytes.toString("latin1", 0, end === -1 ? bytes.length : end);
}

export type DiskVerdict = {
  guest: string;
  /** The highest number on the disk, or 0 if there is none. */
  newest: number;
  acknowledged: number;
  /** Numbers that a run acknowledged over the network but that are not on the disk. */
  lost: { number: number; run: string }[];
  torn: number[];
  /** The runs in the order of the numbers they wrote. A run appears again each time it resumes. */
  runs: string[];
  /**
   * True if a run wrote again after another had begun, which means that two were writing at once. Two runs that began
   * together show up under `lost` instead, because the slower one overwrites what the other acknowledged.
   */
  interleaved: boolean;
};

/** Checks the acknowledged (number, run) pairs against the disk. */
export function evaluateDisk(
  guest: string,
  disk: GuestDisk,
  acknowledged: readonly (readonly [number, string])[],
): DiskVerdict {
  const records = [...disk.written.values()].sort((left, right) => left.number - right.number);
  const lost: DiskVerdict["lost"] = [];
  for (const [number, run] of acknowledged) {
    const found = disk.written.get((number - 1) % disk.sectors);
    // The disk is a ring buffer, so a higher number in the same sector has legitimately overwritten this one.
    const stands =
      found !== undefined && (found.number > number || (found.number === number && found.run === run));
    if (!stands) lost.push({ number, run });
  }
  const runs: string[] = [];
  for (const { run } of records) if (runs.at(-1) !== run) runs.push(run);
  return {
    guest,
    newest: records.at(-1)?.number ?? 0,
    acknowledged: acknowledged.length,
    lost,
    torn: disk.torn,
    runs,
    interleaved: new Set(runs).size < runs.length,
  };
}
