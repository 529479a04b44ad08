/** The way of a guest's reads, writes and flushes through a primary, with protocol C. */
import type { DataFile, Write } from "./data.ts";
import type { Connection, Resource, Volume } from "./volume.ts";

export class Requests {
  /** The writes that are not complete. */
  pending: Write[] = [];
  /** The complete writes that the peer has not yet confirmed as flushed, by acknowledging a barrier. */
  unconfirmed: Write[] = [];
  readonly #drbd: Resource;

  constructor(drbd: Resource) {
    this.#drbd = drbd;
  }

  /** The file that a read is served from, or null if it fails or waits. */
  readFrom(volume: Volume): DataFile | null {
    const { isPrimary, isSuspended, link } = this.#drbd;
    if (!isPrimary || isSuspended) return null;
    if (volume.disk === "up-to-date") return volume.meta.file;
    const other = link?.isIntact === true ? volume.on(link.peerOf(this.#drbd)) : null;
    return volume.peerDisk === "up-to-date" && other?.disk === "up-to-date" ? other.meta.file : null;
  }

  write(write: Write): void {
    this.pending.push(write);
    if (!this.#drbd.isSuspended) this.#submit(write);
  }

  /** It completes without waiting for the peer. If it fails, the disk is detached. */
  flush(volume: Volume): void {
    const drbd = this.#drbd;
    if (drbd.isSuspended || !volume.isAttached) return;
    if (!drbd.flushData(volume)) return drbd.failDisk(volume);
    if (volume.disk === "up-to-date") drbd.world.data.noteFlush(volume.meta.file);
  }

  /**
   * Sends the held writes again if there is a connection, and completes them without the peer otherwise. On a new
   * connection, DRBD pretends that the barriers of the old one were acknowledged.
   */
  restart(): void {
    if (this.#drbd.link === null) for (const write of this.unconfirmed) this.#markOutOfSync(write);
    this.unconfirmed = [];
    for (const write of this.pending) this.#submit(write);
  }

  #volumeOf({ volume }: Write): Volume {
    const found = this.#drbd.volumes[volume];
    if (found === undefined) throw new Error(`there is no volume ${volume}`);
    return found;
  }

  #markOutOfSync(write: Write): void {
    this.#volumeOf(write).outOfSync |= write.bit;
  }

  #submit(write: Write): void {
    const drbd = this.#drbd;
    const { link, world } = drbd;
    const volume = this.#volumeOf(write);
    if (write.stage === "queued") {
      if (!volume.hasData) return this.#complete(write, "nowhere");
      const inUse = [...this.pending, ...this.unconfirmed].reduce((all, { bit }) => all | bit, 0n);
      if (volume.isAttached) volume.logWrite(write.bit, inUse);
      write.stage = volume.isAttached ? "stored" : "remote";
      if (write.stage === "stored") world.data.store(volume.meta.file, write);
    }
    if (link === null || volume.peerDisk === "diskless") return this.#complete(write, "nowhere");
    link.send(drbd, (peer) => {
      const other = volume.on(peer);
      // For a primary without a disk, the secondary keeps the bitmap and the activity log.
      if (other.isAttached && other.peerDisk === "diskless") {
        other.outOfSync |= write.bit;
        other.logWrite(write.bit, 0n);
      }
      const { disk } = other;
      if (other.isAttached) world.data.store(other.meta.file, write);
      link.send(peer, () => {
        if (!this.pending.includes(write)) return;
        this.#complete(write, disk === "diskless" ? "nowhere" : disk === "up-to-date" ? "whole" : "partial");
        if (disk !== "diskless") this.#sendBarrier(link, write);
      });
    });
  }

  /** `onPeer` tells on what kind of disk the peer has stored the write. */
  #complete(write: Write, onPeer: "whole" | "partial" | "nowhere"): void {
    this.pending = this.pending.filter((other) => other !== write);
    if (onPeer === "nowhere" && write.stage === "stored") this.#markOutOfSync(write);
    if (onPeer === "whole" || (write.stage === "stored" && this.#volumeOf(write).disk === "up-to-date"))
      this.#drbd.world.data.acknowledge(write);
  }

  /** The peer flushes all of its volumes. It acknowledges a flush that fails too, and then never tries another. */
  #sendBarrier(link: Connection, write: Write): void {
    this.unconfirmed.push(write);
    link.send(this.#drbd, (peer) => {
      const attached = peer.volumes.filter(({ isAttached }) => isAttached);
      for (const { meta } of attached) meta.file.notDue = 0n;
      if (peer.flushesForBarriers) {
        const results = attached.map((volume) => peer.flushData(volume));
        peer.flushesForBarriers = !results.includes(false);
      }
      link.send(peer, () => {
        this.unconfirmed = this.unconfirmed.filter((other) => other !== write);
      });
    });
  }
}
