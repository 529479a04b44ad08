/** One host's side of a DRBD 8.4 resource with protocol C and `fencing resource-and-stonith`. */
import type { DiskState, NodeId } from "@quorate/contracts";
import type { SeenCopy } from "../../../src/replication/state.ts";
import type { Data, Guest, Write } from "./data.ts";
import type { Link } from "./link.ts";
import type { Simulation } from "./simulation.ts";

/** What survives a reboot: DRBD's metadata, and the shell's. */
export interface Metadata {
  readonly copy: string;
  readonly path: string;
  readonly hasOwnFiles: boolean;
  epoch: number;
  isAlone: boolean;
  disk: DiskState;
  isPeerOutdated: boolean;
  wasPrimary: boolean;
  /** The history of generation ids. The last is the current one. */
  generations: readonly number[];
  /** It tracks the blocks that the peer lacks. It starts no further generation until a resync has ended. */
  hasBitmap: boolean;
}

export interface Surroundings {
  readonly sim: Simulation;
  readonly data: Data;
  /** The kernel suspends when it loses a diskless peer. The core must not depend on that, so both are simulated. */
  readonly suspendsForDisklessPeer: boolean;
}

export class Drbd {
  meta: Metadata | null = null;
  stamp: string | null = null;
  isDiskBroken = false;
  isUp = false;
  isPrimary = false;
  isCrashedPrimary = false;
  isSuspended = false;
  /** A new generation is due when I/O continues without the peer. */
  needsGeneration = false;
  /** The generation of the data that a primary last served. */
  exposed: number | undefined;
  disk: DiskState = "diskless";
  connection: SeenCopy["connection"] = "standalone";
  link: Link<Drbd> | null = null;
  peerNode: NodeId | null = null;
  peerDisk: DiskState | "unknown" = "unknown";
  isPeerPrimary = false;
  resync: SeenCopy["resync"] = null;
  discards = false;
  allowsTwoPrimaries = false;
  /** The writes that are not complete. */
  writes: Write[] = [];
  opener: Guest | null = null;
  readonly node: NodeId;
  readonly world: Surroundings;
  readonly #notify: () => void;

  constructor(world: Surroundings, node: NodeId, notify: () => void) {
    this.world = world;
    this.node = node;
    this.#notify = notify;
  }

  get path(): string {
    return this.meta?.path ?? "";
  }

  get hasData(): boolean {
    return this.disk === "up-to-date" || this.peerDisk === "up-to-date";
  }

  get isPeerBehind(): boolean {
    return this.peerDisk === "inconsistent" || this.peerDisk === "outdated";
  }

  /** Must follow every change of state. It updates the metadata, as the kernel does. */
  changed(cause: string): void {
    const { meta, world } = this;
    if (meta !== null && this.disk !== "diskless") {
      meta.disk = this.disk === "up-to-date" ? "consistent" : this.disk;
      meta.isPeerOutdated = this.isPeerBehind;
      meta.wasPrimary =
        this.isPrimary || this.isCrashedPrimary || (this.isPeerPrimary && this.peerDisk === "diskless");
      this.exposed = meta.generations.at(-1);
    }
    world.sim.log?.push(`${world.sim.time} drbd ${this.node} ${cause}: ${this.describe()}`);
    this.#notify();
    if (!this.isPrimary || this.hasData) return;
    // The pri-on-incon-degr handler.
    if (this.opener !== null) this.opener.isAlive = false;
    if (this.connection !== "standalone") this.dropLink("standalone");
  }

  describe(): string {
    const flags = (["isPrimary", "isPeerPrimary", "isSuspended", "discards"] as const).filter((f) => this[f]);
    const mark = this.meta?.isAlone === true ? "isAlone" : "";
    const generations = `${this.meta?.generations.join(">")}${this.meta?.hasBitmap === true ? "+" : ""}`;
    return `${this.disk}/${this.peerDisk} ${this.connection} ${this.resync ?? ""} ${flags.join(" ")} ${mark} stamp ${this.stamp} generations ${generations}`;
  }

  startGeneration(): void {
    const { meta } = this;
    this.needsGeneration = false;
    if (meta === null || meta.hasBitmap || this.disk !== "up-to-date") return;
    const id = this.world.sim.nextNumber();
    meta.generations = [...meta.generations, id];
    meta.hasBitmap = true;
    this.link?.send(this, (peer) => {
      if (peer.disk === "diskless") peer.exposed = id;
    });
  }

  /** The file that a read is served from, or null if it fails or waits. */
  readablePath(): string | null {
    if (!this.isPrimary || this.isSuspended) return null;
    if (this.disk === "up-to-date") return this.path;
    const peer = this.link?.isIntact === true ? this.link.peerOf(this) : null;
    return this.peerDisk === "up-to-date" && peer?.disk === "up-to-date" ? peer.path : null;
  }

  write(write: Write): void {
    this.writes.push(write);
    if (!this.isSuspended) this.#submit(write);
  }

  #submit(write: Write): void {
    const { link, world } = this;
    if (write.stage === "queued") {
      if (!this.hasData) return this.#complete(write, false);
      write.stage = this.disk === "diskless" ? "remote" : "stored";
      if (write.stage === "stored") world.data.store(this.path, write.bit);
    }
    if (link === null || this.peerDisk === "diskless") return this.#complete(write, false);
    link.send(this, (peer) => {
      if (peer.disk !== "diskless") world.data.store(peer.path, write.bit);
      const isStored = peer.disk === "up-to-date";
      link.send(peer, () => this.#complete(write, isStored));
    });
  }

  #complete(write: Write, isStoredOnPeer: boolean): void {
    if (!this.writes.includes(write)) return;
    this.writes = this.writes.filter((other) => other !== write);
    if (isStoredOnPeer || (write.stage === "stored" && this.disk === "up-to-date"))
      this.world.data.acknowledge(write);
  }

  /** Sends the held writes again if there is a connection, and completes them without the peer otherwise. */
  continueIo(): void {
    if (this.needsGeneration && this.link === null) this.startGeneration();
    this.needsGeneration = false;
    this.isSuspended = false;
    for (const write of this.writes) this.#submit(write);
  }

  /** This side gives up the connection. The peer notices later. */
  dropLink(next: "standalone" | "connecting"): void {
    const { link, world } = this;
    this.connection = next;
    if (link === null) return this.changed(next);
    link.peerOf(this).noticeBreak(link);
    const isExempt = this.isPeerBehind || (this.peerDisk === "diskless" && !world.suspendsForDisklessPeer);
    if (!this.isPeerBehind) this.peerDisk = "unknown";
    Object.assign(this, { link: null, isPeerPrimary: false, resync: null });
    if (this.isPrimary) {
      this.needsGeneration = true;
      // The fencing policy is an option of the disk, so a diskless primary has none.
      if (isExempt || this.disk === "diskless") this.continueIo();
      else this.#suspend();
    }
    this.changed("lost the connection");
  }

  noticeBreak(link: Link<Drbd>): void {
    const { sim } = this.world;
    sim.after(sim.fault(0.5) ? sim.betweenUs(500, 6000) : sim.betweenUs(1, 500), () => {
      if (this.link === link) this.dropLink("connecting");
    });
  }

  #suspend(): void {
    this.isSuspended = true;
    this.world.sim.after(this.world.sim.delayUs(), () => {
      if (!this.isSuspended || this.link !== null || !this.#fencePeer()) return;
      this.continueIo();
      this.changed("the fence-peer handler succeeded");
    });
  }

  #fencePeer(): boolean {
    if (this.meta?.isAlone !== true) return false;
    this.peerDisk = "outdated";
    return true;
  }

  /** Returns the peer for a change that needs its consent. Waiting for that reveals a broken connection. */
  reachPeer(): Drbd | null {
    this.link?.flush();
    if (this.link?.isIntact === true) return this.link.peerOf(this);
    if (this.link !== null) this.dropLink("connecting");
    return null;
  }

  promote(): boolean {
    if (this.isPrimary) return true;
    const peer = this.reachPeer();
    if (peer === null) {
      if (this.disk !== "up-to-date" && this.disk !== "consistent") return false;
      if ((this.disk === "consistent" || !this.isPeerBehind) && !this.#fencePeer()) return false;
      this.disk = "up-to-date";
    } else {
      if (!this.hasData || (peer.isPrimary && !(this.allowsTwoPrimaries && peer.allowsTwoPrimaries)))
        return false;
      peer.isPeerPrimary = true;
      if (this.disk === "diskless") peer.startGeneration();
      peer.changed("the peer was promoted");
    }
    Object.assign(this, { isPrimary: true, discards: false });
    if (peer === null || this.peerDisk === "diskless") this.startGeneration();
    this.changed("promoted");
    return true;
  }

  /** Fails while a process has the device open. */
  demote(): boolean {
    if (this.opener?.isAlive === true || this.writes.length > 0) return false;
    this.isPrimary = false;
    this.link?.send(this, (peer) => {
      peer.isPeerPrimary = false;
      peer.changed("the peer was demoted");
    });
    this.changed("demoted");
    return true;
  }

  failDisk(): void {
    this.isDiskBroken = true;
    if (this.disk === "diskless") return;
    Object.assign(this, { disk: "diskless", resync: null });
    this.link?.send(this, (peer) => {
      Object.assign(peer, { peerDisk: "diskless", resync: null });
      if (peer.isPrimary || peer.isPeerPrimary) peer.startGeneration();
      peer.changed("the peer's disk failed");
    });
    this.changed("the disk failed");
  }

  /** `drbdadm disconnect` without `--force`. It marks a secondary as outdated, so that the primary need not suspend. */
  disconnectPolitely(): void {
    const peer = this.reachPeer();
    if (peer === null) return;
    const [primary, secondary] = this.isPrimary ? [this, peer] : [peer, this];
    if (primary.isPrimary) {
      if (secondary.isPrimary || primary.disk !== "up-to-date" || secondary.disk === "diskless") return;
      if (secondary.disk !== "inconsistent") secondary.disk = "outdated";
      primary.peerDisk = secondary.disk;
    }
    this.dropLink("standalone");
    peer.dropLink("connecting");
  }

  /** The kernel forgets the resource, without updating the metadata. */
  forget(): void {
    this.link?.peerOf(this).noticeBreak(this.link);
    Object.assign(this, { isUp: false, isPrimary: false, isCrashedPrimary: false, isSuspended: false });
    Object.assign(this, { disk: "diskless", peerDisk: "unknown", isPeerPrimary: false, resync: null });
    Object.assign(this, { connection: "standalone", link: null, peerNode: null, writes: [] });
    Object.assign(this, {
      exposed: undefined,
      needsGeneration: false,
      discards: false,
      allowsTwoPrimaries: false,
    });
    this.changed("down");
  }
}
