/** One volume of a DRBD resource on one host: its disk, its generation ids, its bitmap and its activity log. */
import type { DiskState } from "@quorate/contracts";
import type { SeenCopy } from "../../../src/replication/state.ts";
import type { Data, DataFile } from "./data.ts";
import type { Simulation } from "./simulation.ts";

export interface Surroundings {
  readonly sim: Simulation;
  readonly data: Data;
  readonly volumeCount: number;
  /** The size of the activity log. */
  readonly logExtents: number;
  /** The kernel suspends when it loses a diskless peer. The core must not depend on that, so both are simulated. */
  readonly suspendsForDisklessPeer: boolean;
}

/** What a volume needs of its resource. `Drbd` documents it. */
export interface Resource {
  readonly world: Surroundings;
  readonly meta: { readonly volumes: readonly VolumeMetadata[] } | null;
  readonly volumes: readonly Volume[];
  readonly link: Connection | null;
  readonly isPrimary: boolean;
  readonly isSuspended: boolean;
  readonly isDiskBroken: boolean;
  readonly discards: boolean;
  isPeerPrimary: boolean;
  flushesForBarriers: boolean;
  stamp: string | null;
  changed(cause: string): void;
  reachPeer(): Resource | null;
  flushData(volume: Volume): boolean;
  failDisk(volume: Volume): void;
}

export interface Connection {
  readonly isIntact: boolean;
  peerOf(side: Resource): Resource;
  send(from: Resource, deliver: (to: Resource) => void): void;
  flush(): void;
  cut(): void;
}

/** What DRBD has flushed to a volume's metadata. */
export interface VolumeMetadata {
  readonly file: DataFile;
  disk: DiskState;
  isPeerOutdated: boolean;
  wasPrimary: boolean;
  wasConnected: boolean;
  isCrashedPrimary: boolean;
  /** The shell's mark. */
  isSuspect: boolean;
  /** The history of generation ids. The last is the current one. */
  generations: readonly number[];
  /** It has a generation id for its bitmap, and starts no further generation until a resync has ended. */
  hasBitmap: boolean;
  /** The blocks that differ from the peer's, as of the last time that the bitmap was stored. */
  outOfSync: bigint;
  /** The activity log: the written blocks of each extent that was used last, oldest first. */
  log: readonly bigint[];
}

export class Volume {
  disk: DiskState = "diskless";
  peerDisk: DiskState | "unknown" = "unknown";
  resync: SeenCopy["resync"] = null;
  /** The latest resync. A disk that is attached again starts another one. */
  attempt: object | null = null;
  /** The bitmap in memory. */
  outOfSync = 0n;
  isCrashedPrimary = false;
  /** The shell's note that it has attached the disk since the resource came up. */
  wasAttached = false;
  /** A new generation is due when I/O continues without the peer. */
  needsGeneration = false;
  /** The generation of the data that a primary last served. */
  exposed: number | undefined;
  readonly drbd: Resource;
  readonly number: number;

  constructor(drbd: Resource, number: number) {
    this.drbd = drbd;
    this.number = number;
  }

  get meta(): VolumeMetadata {
    const meta = this.drbd.meta?.volumes[this.number];
    if (meta === undefined) throw new Error("the volume has no metadata");
    return meta;
  }

  get isAttached(): boolean {
    return this.disk !== "diskless";
  }

  get isWhole(): boolean {
    return this.disk === "consistent" || this.disk === "up-to-date";
  }

  get hasData(): boolean {
    return this.disk === "up-to-date" || this.peerDisk === "up-to-date";
  }

  get isPeerBehind(): boolean {
    return this.peerDisk === "inconsistent" || this.peerDisk === "outdated";
  }

  /** The same volume of another host. */
  on({ volumes }: Resource): Volume {
    return volumes[this.number] ?? this;
  }

  /** The kernel does this after each change of state. The bitmap is not part of it. */
  storeFlags(): void {
    if (!this.isAttached) return;
    const { meta, drbd } = this;
    if (this.disk === "up-to-date" && this.peerDisk === "up-to-date") this.isCrashedPrimary = false;
    const disk = this.disk === "up-to-date" ? "consistent" : this.disk;
    const wasPrimary = drbd.isPrimary || (drbd.isPeerPrimary && this.peerDisk === "diskless");
    const { isCrashedPrimary, isPeerBehind: isPeerOutdated } = this;
    const isSame =
      meta.disk === disk && meta.wasPrimary === wasPrimary && meta.isPeerOutdated === isPeerOutdated;
    const wasConnected = drbd.link !== null;
    if ((!isSame || meta.wasConnected !== wasConnected) && !this.#flushBeforeMetadata()) return;
    Object.assign(meta, { disk, wasPrimary, wasConnected, isCrashedPrimary, isPeerOutdated });
    this.exposed = meta.generations.at(-1);
  }

  storeBitmap(): void {
    if (this.isAttached) this.meta.outOfSync = this.outOfSync;
  }

  /** `drbdmeta apply-al`, and then the kernel's reading of the metadata. */
  load(): void {
    const { meta } = this;
    if (meta.wasPrimary) for (const block of meta.log) meta.outOfSync |= block;
    meta.log = [];
    this.outOfSync = meta.outOfSync;
    this.isCrashedPrimary = meta.isCrashedPrimary || meta.wasPrimary;
    this.disk = meta.disk === "consistent" && meta.isPeerOutdated ? "up-to-date" : meta.disk;
  }

  /**
   * Puts a block into the activity log. Only a new extent needs a write of the metadata. An old one then leaves as soon
   * as DRBD is done with it, flushed or not.
   */
  logWrite(block: bigint, inUse: bigint): void {
    const { meta } = this;
    const { sim, logExtents } = this.drbd.world;
    const hot = sim.chance(0.5) ? sim.pick(meta.log) : undefined;
    if (hot === undefined && !this.#flushBeforeMetadata()) return;
    const surplus = hot === undefined ? meta.log.length + 1 - logExtents : 0;
    const gone = meta.log.filter((old, index) => index < surplus && (old & inUse) === 0n);
    for (const old of gone) meta.outOfSync = (meta.outOfSync & ~old) | (this.outOfSync & old);
    meta.log = [...meta.log.filter((old) => old !== hot && !gone.includes(old)), (hot ?? 0n) | block];
  }

  /** The driver's device in front of the metadata passes each flush on to the data. A failure detaches the disk. */
  #flushBeforeMetadata(): boolean {
    if (this.drbd.flushData(this)) return true;
    this.drbd.failDisk(this);
    return false;
  }

  startGeneration(): void {
    const { drbd } = this;
    this.needsGeneration = false;
    if (this.disk !== "up-to-date" || this.meta.hasBitmap || !this.#flushBeforeMetadata()) return;
    const id = drbd.world.sim.nextNumber();
    this.meta.generations = [...this.meta.generations, id];
    this.meta.hasBitmap = true;
    drbd.link?.send(drbd, (peer) => {
      if (!this.on(peer).isAttached) this.on(peer).exposed = id;
    });
  }

  describe(): string {
    const meta = this.drbd.meta?.volumes[this.number];
    const generations = `${meta?.generations.join(">")}${meta?.hasBitmap === true ? "+" : ""}`;
    const flags = [
      this.resync,
      this.isCrashedPrimary && "crashed",
      this.outOfSync !== 0n && "bits",
      meta?.isSuspect && "suspect",
    ];
    if (meta !== undefined && this.isWhole && !this.drbd.world.data.isComplete(meta.file))
      flags.push("INCOMPLETE");
    return `[${[`${this.disk}/${this.peerDisk}`, generations, ...flags.filter(Boolean)].join(" ")}]`;
  }
}
