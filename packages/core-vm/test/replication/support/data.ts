/**
 * The VM's data, and the checks of INV-8. Each write goes to a block of its own, so a set of writes or of blocks is a
 * bigint with one bit for each.
 */
import type { NodeId } from "@quorate/contracts";
import type { Simulation } from "./simulation.ts";

export const ALL_BLOCKS = -1n;

/** A QEMU process. The source and the target of a live migration have the same number. */
export interface Guest {
  readonly number: number;
  readonly node: NodeId;
  isAlive: boolean;
}

export interface Write {
  readonly bit: bigint;
  readonly volume: number;
  readonly guest: Guest;
  /** `queued`: DRBD has not touched it. `stored`: it is on the local disk. `remote`: only the peer can store it. */
  stage: "queued" | "stored" | "remote";
}

/** One volume of a copy, on a disk with a volatile cache. */
export class DataFile {
  /** What a read finds. */
  content = 0n;
  /** What has been flushed. */
  stable = 0n;
  /** Cached writes of the guest for which no flush has been asked, neither by the guest nor by a barrier. */
  notDue = 0n;
  /** Such writes that the cache has lost. Any disk may lose those, but the two copies must still become equal. */
  excused = 0n;
  /** The writes that a failed flush has lost. */
  dropped = 0n;
  readonly path: string;
  readonly volume: number;

  constructor(path: string) {
    this.path = path;
    this.volume = Number(path.at(-1));
  }

  flush(): void {
    this.stable = this.content;
    this.notDue = 0n;
  }

  /** The cache may have written any of its blocks by itself. */
  loseCache(sim: Simulation): void {
    const isPartly = sim.chance(0.3);
    for (let cached = this.content ^ this.stable; cached !== 0n; cached &= cached - 1n)
      if (!isPartly || sim.chance(0.5)) this.content ^= cached & -cached;
    this.excused |= this.notDue & ~this.content;
    this.flush();
  }
}

export class Data {
  acknowledged = 0n;
  lastAcknowledgedUs = 0;
  readonly #sim: Simulation;
  /** The files of all hosts, by a path that is unique in the cluster and ends with the volume's number. */
  readonly #files = new Map<string, DataFile>();
  /** The writes to each volume. */
  readonly #issued: bigint[];
  /** The writes for which the guest has seen a flush complete. */
  #flushed = 0n;
  #nextBit = 1n;
  /** The instance that started last, its files, the writes of earlier instances, and those that the files had then. */
  #newest: { guest: Guest; files: readonly DataFile[]; older: bigint; found: bigint } | null = null;

  constructor(sim: Simulation, volumes: number) {
    this.#sim = sim;
    this.#issued = Array.from({ length: volumes }, () => 0n);
  }

  file(path: string): DataFile {
    const file = this.#files.get(path) ?? new DataFile(path);
    this.#files.set(path, file);
    return file;
  }

  filesOf(paths: readonly string[]): DataFile[] {
    return paths.map((path) => this.file(path));
  }

  filesOn(node: NodeId): DataFile[] {
    return [...this.#files.values()].filter(({ path }) => path.startsWith(`node${node}/`));
  }

  /** Whether a new instance may start on the file. */
  isComplete(file: DataFile): boolean {
    return (this.#missingFrom(file) & ~(file.excused & ~this.#flushed)) === 0n;
  }

  issue(guest: Guest): Write {
    const bit = this.#nextBit;
    const volume = Math.floor(this.#sim.random() * this.#issued.length);
    this.#nextBit <<= 1n;
    this.#issued[volume] = this.#issuedTo(volume) | bit;
    if (this.#newest !== null && guest.number < this.#newest.guest.number) this.#newest.older |= bit;
    return { bit, volume, guest, stage: "queued" };
  }

  noteStart(guest: Guest, files: readonly DataFile[]): void {
    const isMigration = this.#newest?.guest.number === guest.number;
    const older = isMigration ? (this.#newest?.older ?? 0n) : this.#nextBit - 1n;
    this.#newest = { guest, files, older, found: files.reduce((all, { content }) => all | content, 0n) };
    // A guest that boots expects only what it has flushed, or what no cache had a right to lose.
    if (!isMigration) for (const file of files) if (this.isComplete(file)) this.acceptLoss(file);
  }

  store(file: DataFile, { bit }: Write): void {
    const newest = this.#newest;
    if (
      newest?.files.includes(file) === true &&
      newest.guest.isAlive &&
      (bit & newest.older & ~file.content) !== 0n
    )
      this.#violate(`a write of an old instance reached ${file.path}, which a later instance uses`);
    file.content |= bit;
    file.notDue |= bit;
  }

  acknowledge({ bit, guest }: Write): void {
    if (!guest.isAlive) return;
    // An acknowledgement may still be on its way for a write that the later instance found on its copy.
    if (guest.number < (this.#newest?.guest.number ?? 0) && ((this.#newest?.found ?? 0n) & bit) === 0n)
      this.#violate(`a write was acknowledged on node ${guest.node} after a later instance had started`);
    this.acknowledged |= bit;
    this.lastAcknowledgedUs = this.#sim.nowUs;
  }

  /** The guest has seen a flush of this file complete. */
  noteFlush(file: DataFile): void {
    this.#flushed |= this.acknowledged & file.stable;
  }

  /** A guest's flush does not wait for the peer's, so the loss of both a disk and the peer's cache may undo it. */
  noteFailedDisk(failed: DataFile): void {
    for (const file of this.#othersOf(failed)) this.#flushed &= ~(file.notDue | file.excused);
  }

  /** An instance that was replaced may read old data, because it can no longer act on it. */
  checkRead(guest: Guest, file: DataFile): void {
    if (guest.number >= (this.#newest?.guest.number ?? 0) && this.#missingFrom(file) !== 0n)
      this.#violate(
        `the instance on node ${guest.node} runs on ${file.path}, which lacks acknowledged writes`,
      );
  }

  /** Copies blocks into the target's cache. */
  resync(source: DataFile, target: DataFile, blocks: bigint): void {
    const wasComplete = this.isComplete(target);
    target.content = (target.content & ~blocks) | (source.content & blocks);
    target.excused = (target.excused & ~blocks) | (source.excused & blocks);
    target.notDue &= ~blocks;
    target.dropped &= ~blocks;
    if (wasComplete && !this.isComplete(target)) this.#checkLoss(target, "a resync");
  }

  remove(file: DataFile): void {
    this.#files.delete(file.path);
    if (this.#missingFrom(new DataFile(file.path)) !== 0n) this.#checkLoss(file, "a removal");
  }

  /** The guest or an operator accepts the loss of the writes that this file lacks. */
  acceptLoss(file: DataFile): void {
    this.acknowledged &= ~this.#missingFrom(file);
  }

  /** About half of the blocks that have been written. */
  someBlocks(): bigint {
    return (this.#nextBit - 1n) / 3n;
  }

  #issuedTo(volume: number): bigint {
    return this.#issued[volume] ?? 0n;
  }

  #missingFrom({ volume, content }: DataFile): bigint {
    return this.acknowledged & this.#issuedTo(volume) & ~content;
  }

  #othersOf(file: DataFile): DataFile[] {
    return [...this.#files.values()].filter((other) => other !== file && other.volume === file.volume);
  }

  #checkLoss(file: DataFile, cause: string): void {
    if (!this.#othersOf(file).some((other) => this.isComplete(other)))
      this.#violate(`${cause} destroyed ${file.path}, the only copy with all acknowledged writes`);
  }

  #violate(message: string): void {
    this.#sim.violations.push(`INV-8: ${message}`);
  }
}
