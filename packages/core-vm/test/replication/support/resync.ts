/** The resync of one volume. It copies the blocks in either bitmap, and flushes none of them. */
import { ALL_BLOCKS } from "./data.ts";
import type { Connection, Volume } from "./volume.ts";

/** `drbdsetup invalidate` or `invalidate-remote` on a connection. Both sides agree, and set their whole bitmaps. */
export function invalidate(volume: Volume, which: "own" | "peer"): boolean {
  const peer = volume.drbd.reachPeer();
  const { link } = volume.drbd;
  if (peer === null || link === null) return false;
  const [source, target] = which === "own" ? [volume.on(peer), volume] : [volume, volume.on(peer)];
  if ([source, target].some(({ disk, resync }) => disk !== "up-to-date" || resync !== null)) return false;
  Object.assign(target, { disk: "inconsistent", resync: "target", outOfSync: ALL_BLOCKS });
  Object.assign(source, { peerDisk: "inconsistent", resync: "source", outOfSync: ALL_BLOCKS });
  for (const side of [source, target]) {
    side.storeBitmap();
    side.drbd.changed("invalidated");
  }
  resync(link, source, target);
  return true;
}

export function resync(link: Connection, source: Volume, target: Volume): void {
  const { sim, data } = source.drbd.world;
  const [from, to, attempt] = [source.meta, target.meta, {}];
  source.attempt = target.attempt = attempt;
  const isSource = () => source.resync === "source" && source.attempt === attempt;
  const later = (delayUs: number, act: () => void) =>
    sim.after(delayUs, () => {
      link.flush();
      if (link.isIntact && isSource() && target.resync === "target") act();
    });
  // Each side clears the bits as soon as the target's write is complete, and stores its bitmap now and then.
  const copy = (portion: bigint) => {
    const blocks = target.outOfSync & portion;
    const clear = (side: Volume) => {
      side.outOfSync &= ~blocks;
      side.storeBitmap();
    };
    data.resync(from.file, to.file, blocks);
    clear(target);
    link.send(target.drbd, () => {
      if (isSource()) clear(source);
    });
  };
  const halfUs = sim.chance(0.5) ? sim.delayUs() : sim.betweenUs(50, 1500);
  const begin = () => {
    // The before-resync-target handler.
    target.drbd.stamp = null;
    target.disk = source.peerDisk = "inconsistent";
    const blocks = to.generations.length === 0 ? ALL_BLOCKS : source.outOfSync | target.outOfSync;
    for (const side of [source, target]) {
      side.outOfSync = blocks;
      side.storeBitmap();
    }
    from.hasBitmap = true;
    Object.assign(to, { generations: from.generations, hasBitmap: false });
    for (const { drbd } of [source, target]) drbd.changed("the resync began");
    later(halfUs, () => {
      copy(data.someBlocks());
      later(halfUs, end);
    });
  };
  const end = () => {
    copy(ALL_BLOCKS);
    Object.assign(target, { disk: "up-to-date", resync: null });
    target.drbd.changed("the resync ended");
    if (!target.isAttached) return;
    link.send(target.drbd, () => {
      if (!isSource()) return;
      Object.assign(source, { peerDisk: "up-to-date", resync: null });
      from.hasBitmap = false;
      source.drbd.changed("the resync ended");
    });
    // The source then goes on without suspending, although the target is up to date.
    if (sim.fault(0.15)) link.cut();
  };
  later(sim.delayUs(), begin);
}
