/** The VM's data, and the checks of INV-8. A set of numbered writes is a bigint with one bit for each. */
import type { NodeId } from "@quorate/contracts";
import type { Simulation } from "./simulation.ts";

/** A QEMU process. The source and the target of a live migration have the same number. */
export interface Guest {
  readonly number: number;
  readonly node: NodeId;
  isAlive: boolean;
}

export interface Write {
  readonly bit: bigint;
  readonly guest: Guest;
  /** `queued`: DRBD has not touched it. `stored`: it is on the local disk. `remote`: only the peer can store it. */
  stage: "queued" | "stored" | "remote";
}

export class Data {
  /** The files of all hosts, by a path that is unique in the cluster. */
  readonly files = new Map<string, bigint>();
  acknowledged = 0n;
  lastAcknowledgedUs = 0;
  readonly #sim: Simulation;
  #issued = 0n;
  #mayDiffer = 0n;
  #nextBit = 1n;
  /** The instance that started last, its file, the writes of earlier instances, and those that the file had then. */
  #newest: { guest: Guest; path: string; older: bigint; found: bigint } | null = null;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  of(path: string): bigint {
    return this.files.get(path) ?? 0n;
  }

  isComplete(path: string): boolean {
    return (this.acknowledged & ~this.of(path)) === 0n;
  }

  issue(guest: Guest): Write {
    const bit = this.#nextBit;
    this.#nextBit <<= 1n;
    this.#issued |= bit;
    if (this.#newest !== null && guest.number < this.#newest.guest.number) this.#newest.older |= bit;
    return { bit, guest, stage: "queued" };
  }

  noteStart(guest: Guest, path: string): void {
    const older = this.#newest?.guest.number === guest.number ? this.#newest.older : this.#issued;
    this.#newest = { guest, path, older, found: this.of(path) };
  }

  store(path: string, writes: bigint): void {
    const newest = this.#newest;
    if (newest?.path === path && newest.guest.isAlive && (writes & newest.older & ~this.of(path)) !== 0n)
      this.#violate(`a write of an old instance reached ${path}, which a later instance uses`);
    this.files.set(path, this.of(path) | writes);
  }

  acknowledge({ bit, guest }: Write): void {
    if (!guest.isAlive) return;
    // An acknowledgement may still be on its way for a write that the later instance found on its copy.
    if (guest.number < (this.#newest?.guest.number ?? 0) && ((this.#newest?.found ?? 0n) & bit) === 0n)
      this.#violate(`a write was acknowledged on node ${guest.node} after a later instance had started`);
    this.acknowledged |= bit;
    this.lastAcknowledgedUs = this.#sim.nowUs;
  }

  /** An instance that was replaced may read old data, because it can no longer act on it. */
  checkRead(guest: Guest, path: string): void {
    if (guest.number >= (this.#newest?.guest.number ?? 0) && !this.isComplete(path))
      this.#violate(`the instance on node ${guest.node} runs on ${path}, which lacks acknowledged writes`);
  }

  destroy(path: string, cause: string): void {
    this.files.delete(path);
    if (this.acknowledged !== 0n && ![...this.files.keys()].some((other) => this.isComplete(other)))
      this.#violate(`${cause} destroyed ${path}, the only copy with all acknowledged writes`);
  }

  /** A crashed primary that meets a diskless peer forgets its crash, so DRBD never copies its unfinished writes. */
  noteSkippedResync(): void {
    this.#mayDiffer |= this.#issued & ~this.acknowledged;
  }

  areEqual(paths: readonly string[]): boolean {
    return new Set(paths.map((path) => this.of(path) & ~this.#mayDiffer)).size === 1;
  }

  /** An operator accepts the loss of the writes that this file lacks. */
  acceptLoss(path: string): void {
    this.acknowledged &= this.of(path);
  }

  #violate(message: string): void {
    this.#sim.violations.push(`INV-8: ${message}`);
  }
}
