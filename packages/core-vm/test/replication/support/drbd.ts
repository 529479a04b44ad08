/**
 * One host's side of a resource of Linux 6.1's DRBD, with protocol C and `fencing resource-and-stonith`. The volumes
 * share the connection and the suspension of I/O. In the model they also change their role together.
 */
import { DISK_STATES, type DiskState, type NodeId } from "@quorate/contracts";
import type { SeenCopy } from "../../../src/replication/state.ts";
import type { DataFile, Guest } from "./data.ts";
import type { Link } from "./link.ts";
import { Requests } from "./requests.ts";
import { type Resource, type Surroundings, Volume, type VolumeMetadata } from "./volume.ts";

/** What survives a reboot: DRBD's metadata, and the shell's. */
export interface Metadata {
  readonly copy: string;
  readonly hasOwnFiles: boolean;
  readonly volumes: readonly VolumeMetadata[];
  epoch: number;
  isAlone: boolean;
  savedStamp?: string;
  hasConnected: boolean;
}

export class Drbd implements Resource {
  meta: Metadata | null = null;
  stamp: string | null = null;
  /** The shell has not yet resumed every volume. */
  isResuming = false;
  /** The shell has changed the resource's file so that DRBD refuses to connect with it. */
  isConnectForbidden = false;
  /** No failed disk of this host can be attached. */
  isDiskBroken = false;
  /** The next flush of this volume that has something to write fails, and loses the cache. */
  failingFlush: Volume | null = null;
  /** The write ordering is `flush`. A failed flush for a barrier ends that until the next attach. */
  flushesForBarriers = true;
  isUp = false;
  isPrimary = false;
  isSuspended = false;
  connection: SeenCopy["connection"] = "standalone";
  link: Link<Drbd> | null = null;
  peerNode: NodeId | null = null;
  isPeerPrimary = false;
  discards = false;
  allowsTwoPrimaries = false;
  opener: Guest | null = null;
  volumes: readonly Volume[];
  requests = new Requests(this);
  readonly node: NodeId;
  readonly world: Surroundings;
  readonly #notify: () => void;

  constructor(world: Surroundings, node: NodeId, notify: () => void) {
    this.world = world;
    this.node = node;
    this.#notify = notify;
    this.volumes = this.#newVolumes();
  }

  get files(): DataFile[] {
    return this.meta?.volumes.map(({ file }) => file) ?? [];
  }

  /** A failed flush has lost writes, and no resync has brought them back. */
  get hasDroppedData(): boolean {
    return this.files.some(({ dropped }) => dropped !== 0n);
  }

  get isSuspect(): boolean {
    return this.meta?.volumes.some(({ isSuspect }) => isSuspect) === true;
  }

  /** The weakest of the volumes. */
  get disk(): DiskState {
    return DISK_STATES.find((state) => this.volumes.some(({ disk }) => disk === state)) ?? "diskless";
  }

  get peerDisk(): DiskState | "unknown" {
    if (this.volumes.some(({ peerDisk }) => peerDisk === "unknown")) return "unknown";
    return DISK_STATES.find((state) => this.volumes.some(({ peerDisk }) => peerDisk === state)) ?? "unknown";
  }

  /** Must follow every change of state. It updates the metadata, as the kernel does. */
  changed(cause: string): void {
    const { sim } = this.world;
    for (const volume of this.volumes) volume.storeFlags();
    sim.log?.push(`${sim.time} drbd ${this.node} ${cause}: ${this.describe()}`);
    this.#notify();
    if (!this.isPrimary || this.volumes.every(({ hasData }) => hasData)) return;
    // The pri-on-incon-degr handler.
    if (this.opener !== null) this.opener.isAlive = false;
    if (this.connection !== "standalone") this.dropLink("standalone");
  }

  describe(): string {
    const flags = (["isPrimary", "isPeerPrimary", "isSuspended", "discards"] as const).filter((f) => this[f]);
    const marks = [this.meta?.isAlone === true && "isAlone", !this.flushesForBarriers && "drains"];
    const volumes = this.volumes.map((volume) => volume.describe());
    return [...volumes, this.connection, ...flags, ...marks.filter(Boolean), `stamp ${this.stamp}`].join(" ");
  }

  /** Returns whether the flush succeeded. */
  flushData(volume: Volume): boolean {
    const { file } = volume.meta;
    const fails = this.failingFlush === volume && file.content !== file.stable && this.#isRedundant();
    if (!fails) {
      file.flush();
      return true;
    }
    this.failingFlush = null;
    const before = file.content;
    file.loseCache(this.world.sim);
    file.dropped |= before & ~file.content;
    this.world.sim.log?.push(`${this.world.sim.time} a flush of ${file.path} failed`);
    return false;
  }

  /** Nothing can make up for two disks that both drop data, so a flush fails only while the peer's disk is sound. */
  #isRedundant(): boolean {
    const peer = this.link?.isIntact === true ? this.link.peerOf(this) : null;
    // No event tells of a failed flush, so a live migration may complete before an inspection. The model leaves that out.
    return peer?.disk === "up-to-date" && !peer.hasDroppedData && !this.allowsTwoPrimaries;
  }

  /** Lets I/O continue. Without a peer, only the volumes in `renewed` start the generation that is due. */
  continueIo(renewed: readonly Volume[] = this.volumes): void {
    for (const volume of renewed) {
      if (volume.needsGeneration && this.link === null) volume.startGeneration();
      volume.needsGeneration = false;
    }
    this.isSuspended = false;
    this.requests.restart();
  }

  /** This side gives up the connection. The peer notices later. */
  dropLink(next: "standalone" | "connecting"): void {
    const { link, world } = this;
    this.connection = next;
    if (link === null) return this.changed(next);
    link.peerOf(this).noticeBreak(link);
    // The fencing policy is an option of the disk, so a diskless volume has none.
    const suspends = this.volumes.some(
      ({ isAttached, isPeerBehind, peerDisk }) =>
        isAttached && !isPeerBehind && (peerDisk !== "diskless" || world.suspendsForDisklessPeer),
    );
    for (const volume of this.volumes) {
      if (!volume.isPeerBehind) volume.peerDisk = "unknown";
      volume.resync = null;
      volume.needsGeneration = this.isPrimary;
    }
    Object.assign(this, { link: null, isPeerPrimary: false });
    if (this.isPrimary && suspends) this.#suspend();
    else this.continueIo();
    for (const volume of this.volumes) volume.storeBitmap();
    this.changed("lost the connection");
  }

  noticeBreak(link: unknown): void {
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
    for (const volume of this.volumes) volume.peerDisk = "outdated";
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
    const { volumes } = this;
    const peer = this.reachPeer();
    if (peer === null) {
      if (!volumes.every(({ isWhole }) => isWhole)) return false;
      const needsFence = volumes.some(({ disk, isPeerBehind }) => disk === "consistent" || !isPeerBehind);
      if (needsFence && !this.#fencePeer()) return false;
      for (const volume of volumes) volume.disk = "up-to-date";
    } else {
      if (!volumes.every(({ hasData }) => hasData)) return false;
      if (peer.isPrimary && !(this.allowsTwoPrimaries && peer.allowsTwoPrimaries)) return false;
      peer.isPeerPrimary = true;
      for (const volume of volumes) if (!volume.isAttached) volume.on(peer).startGeneration();
      peer.changed("the peer was promoted");
    }
    Object.assign(this, { isPrimary: true, discards: false });
    for (const volume of volumes)
      if (peer === null || volume.peerDisk === "diskless") volume.startGeneration();
    this.changed("promoted");
    return true;
  }

  /** Fails while a process has the device open. It flushes no data, and waits for no barrier. */
  demote(): boolean {
    if (this.opener?.isAlive === true || this.requests.pending.length > 0) return false;
    this.isPrimary = false;
    for (const volume of this.volumes) volume.storeBitmap();
    this.link?.send(this, (peer) => {
      peer.isPeerPrimary = false;
      for (const volume of peer.volumes) if (volume.peerDisk === "diskless") volume.storeBitmap();
      peer.changed("the peer was demoted");
    });
    this.changed("demoted");
    return true;
  }

  /** The disk may lose its cache too. The metadata keeps its flags. */
  failDisk(volume: Volume): void {
    const { sim, data } = this.world;
    this.isDiskBroken = true;
    if (this.meta !== null) data.noteFailedDisk(volume.meta.file);
    if (!volume.isAttached) return;
    if (sim.chance(0.5) && this.meta?.hasConnected === true) volume.meta.file.loseCache(sim);
    volume.storeBitmap();
    Object.assign(volume, { disk: "diskless", resync: null });
    this.link?.send(this, (peer) => {
      Object.assign(volume.on(peer), { peerDisk: "diskless", resync: null });
      if (peer.isPrimary || peer.isPeerPrimary) volume.on(peer).startGeneration();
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
      for (const volume of secondary.volumes) {
        if (volume.disk !== "inconsistent") volume.disk = "outdated";
        volume.on(primary).peerDisk = volume.disk;
      }
    }
    this.dropLink("standalone");
    peer.dropLink("connecting");
  }

  /** `drbdadm connect` with the resource's own file. */
  connectByHand(): void {
    if (this.meta === null || this.peerNode === null) return;
    if (this.connection !== "standalone" || this.isConnectForbidden) return;
    this.connection = "connecting";
    this.changed("an administrator connects");
  }

  /**
   * DRBD stores nothing about a failed disk or flush, so a power cut hides it until the shell has stored its mark.
   * Quorate cannot detect that, and the model leaves it out by storing the mark in time.
   */
  noteFailuresBeforePowerCut(): void {
    for (const volume of this.meta === null ? [] : this.volumes)
      if ((!volume.isAttached && volume.wasAttached) || !this.flushesForBarriers)
        volume.meta.isSuspect = true;
  }

  /** The shell marks a connected secondary that has gone down with a cache. The model does so only if that held writes. */
  noteCacheBeforePowerCut(): void {
    for (const { meta } of this.meta === null || this.link === null ? [] : this.volumes)
      if (!meta.wasPrimary && meta.file.notDue !== 0n) meta.isSuspect = true;
  }

  /** The kernel forgets the resource, without updating the metadata. */
  forget(): void {
    this.link?.peerOf(this).noticeBreak(this.link);
    Object.assign(this, { isUp: false, isPrimary: false, isSuspended: false, isPeerPrimary: false });
    Object.assign(this, { connection: "standalone", link: null, peerNode: null });
    Object.assign(this, { discards: false, allowsTwoPrimaries: false, flushesForBarriers: true });
    Object.assign(this, { volumes: this.#newVolumes(), requests: new Requests(this) });
    this.changed("down");
  }

  #newVolumes(): Volume[] {
    return Array.from({ length: this.world.volumeCount }, (_, number) => new Volume(this, number));
  }
}
