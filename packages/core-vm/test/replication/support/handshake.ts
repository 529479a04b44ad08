/** What two sides of DRBD do when they meet or when one attaches its disk: compare generation ids, and resync. */
import type { Drbd, Metadata } from "./drbd.ts";
import { Link } from "./link.ts";

type Verdict = { source: Drbd; target: Drbd } | "equal" | "refused";

function descendsFrom(newer: Metadata, older: Metadata): boolean {
  return older.generations.every((id, index) => newer.generations[index] === id);
}

export function hasSplitBrain({ meta: a }: Drbd, { meta: b }: Drbd): boolean {
  return a !== null && b !== null && !descendsFrom(a, b) && !descendsFrom(b, a);
}

/** Follows `drbd_uuid_compare` and `drbd_sync_handshake`. Both sides have a disk. */
function compare(a: Drbd, b: Drbd): Verdict {
  if (a.meta === null || b.meta === null) return "refused";
  const only = (has: (side: Drbd) => boolean) => (has(a) === has(b) ? null : has(a) ? a : b);
  const [isANewer, isBNewer] = [descendsFrom(a.meta, b.meta), descendsFrom(b.meta, a.meta)];
  if (!isANewer && !isBNewer && a.meta.generations[0] !== b.meta.generations[0]) return "refused";
  let source = only(({ disk }) => disk !== "inconsistent");
  if (isANewer && isBNewer) {
    // A side that still has its bitmap has missed the end of a resync.
    source ??= only(({ meta }) => meta?.hasBitmap === true) ?? only((side) => side.isCrashedPrimary);
    if (source === null && !a.isCrashedPrimary) return "equal";
    source ??= a.world.sim.chance(0.5) ? a : b;
  } else if (isANewer || isBNewer) source ??= isANewer ? a : b;
  else source ??= only(({ discards }) => !discards);
  if (source === null || source.disk === "inconsistent") return "refused";
  return { source, target: source === a ? b : a };
}

function isWhole({ disk }: Drbd): boolean {
  return disk === "consistent" || disk === "up-to-date";
}

function verdictOnMeeting(a: Drbd, b: Drbd): Verdict {
  if ((a.discards && b.discards) || a.allowsTwoPrimaries !== b.allowsTwoPrimaries) return "refused";
  if (a.isPrimary && b.isPrimary && !a.allowsTwoPrimaries) return "refused";
  if (a.disk !== "diskless" && b.disk !== "diskless") {
    const verdict = compare(a, b);
    return typeof verdict === "object" && verdict.target.isPrimary && isWhole(verdict.target)
      ? "refused"
      : verdict;
  }
  // A diskless primary connects only to the data that it last served.
  const isOtherData = (side: Drbd, peer: Drbd) =>
    side.isPrimary &&
    side.disk === "diskless" &&
    (peer.disk === "diskless" || side.exposed !== peer.meta?.generations.at(-1));
  return isOtherData(a, b) || isOtherData(b, a) ? "refused" : "equal";
}

/** Both sides are `connecting` and reach each other. */
export function meet(a: Drbd, b: Drbd): void {
  const { sim } = a.world;
  const verdict = verdictOnMeeting(a, b);
  if (verdict === "refused") {
    // The side that refuses first may close the socket before the other has come to the same verdict.
    for (const side of sim.fault(0.2) ? [sim.chance(0.5) ? a : b] : [a, b]) side.dropLink("standalone");
    return;
  }
  const waiting = [a, b].find(
    (side) => side.isSuspended && side.needsGeneration && side.disk === "up-to-date",
  );
  if (verdict === "equal" && waiting !== undefined && (waiting === a ? b : a).disk === "consistent") {
    // "Can not thaw IO with an only Consistent peer": the held writes complete without it, and both try again.
    waiting.continueIo();
    waiting.isSuspended = true;
    return waiting.changed("met a peer that has rebooted");
  }
  const link = new Link(sim, [a, b]);
  for (const side of [a, b]) Object.assign(side, { link, connection: "connected", discards: false });
  agree(link, a, verdict);
  for (const side of [a, b]) if (side.isSuspended) side.continueIo();
}

export function attach(side: Drbd): boolean {
  const { meta } = side;
  side.isUp = true;
  if (meta === null || side.isDiskBroken) return false;
  if (side.disk !== "diskless") return true;
  const peer = side.reachPeer();
  // Without good data on the peer, only the data that a primary last served is attached (since Linux 5.0).
  const isServing = (side.isPrimary || side.isPeerPrimary) && side.peerDisk !== "up-to-date";
  if (isServing && side.exposed !== undefined && side.exposed !== meta.generations.at(-1)) return false;
  side.isCrashedPrimary = meta.wasPrimary;
  side.disk = meta.disk === "consistent" && meta.isPeerOutdated ? "up-to-date" : meta.disk;
  if (peer === null || side.link === null) {
    if (meta.isPeerOutdated) side.peerDisk = "outdated";
    side.changed("attached");
    return true;
  }
  const verdict = peer.disk === "diskless" ? "equal" : compare(side, peer);
  if (
    verdict === "refused" ||
    (verdict !== "equal" && verdict.target === peer && peer.isPrimary && isWhole(peer))
  ) {
    side.disk = "diskless";
    return false;
  }
  agree(side.link, side, verdict);
  return true;
}

function agree(link: Link<Drbd>, a: Drbd, verdict: Exclude<Verdict, "refused">): void {
  const b = link.peerOf(a);
  const wasTargetWhole = verdict !== "equal" && isWhole(verdict.target);
  // `consistent` and `outdated` do not exist on a connection, even if the peer has no disk to compare with.
  for (const side of [a, b])
    if (side.disk === "consistent" || side.disk === "outdated") side.disk = "up-to-date";
  if (verdict !== "equal" && verdict.target.disk === "up-to-date") verdict.target.disk = "outdated";
  for (const side of [a, b]) {
    const peer = link.peerOf(side);
    Object.assign(side, { peerDisk: peer.disk, isPeerPrimary: peer.isPrimary });
    if (wasTargetWhole && peer.disk === "outdated") side.peerDisk = "consistent";
    if (side.disk === "diskless" && peer.disk !== "diskless") side.exposed = peer.meta?.generations.at(-1);
    if (side.isCrashedPrimary && peer.disk === "diskless") side.world.data.noteSkippedResync();
    if (verdict === "equal") side.isCrashedPrimary = false;
    else side.resync = side === verdict.source ? "source" : "target";
    if (peer.disk === "diskless" && (side.isPrimary || peer.isPrimary)) side.startGeneration();
    side.changed("connected");
  }
  if (verdict !== "equal") resync(link, verdict.source, verdict.target);
}

/** The latest resync of each connection. A disk that is attached again starts another one. */
const resyncs = new WeakMap<Link<Drbd>, object>();

function resync(link: Link<Drbd>, source: Drbd, target: Drbd): void {
  const { sim, data } = source.world;
  const [from, to, attempt] = [source.meta, target.meta, {}];
  if (from === null || to === null) return;
  resyncs.set(link, attempt);
  const later = (delayUs: number, act: () => void) =>
    sim.after(delayUs, () => {
      link.flush();
      const isRunning = source.resync === "source" && target.resync === "target";
      if (link.isIntact && isRunning && resyncs.get(link) === attempt) act();
    });
  later(sim.delayUs(), () => {
    // The before-resync-target handler removes the stamp.
    Object.assign(target, { stamp: null, disk: "inconsistent" });
    source.peerDisk = "inconsistent";
    from.hasBitmap = true;
    Object.assign(to, { generations: from.generations, hasBitmap: false });
    data.destroy(to.path, "a resync");
    for (const side of [source, target]) side.changed("the resync began");
    later(sim.chance(0.5) ? sim.delayUs() : sim.betweenUs(100, 3000), () => {
      data.files.set(to.path, data.of(from.path));
      Object.assign(target, { disk: "up-to-date", resync: null, isCrashedPrimary: false });
      target.changed("the resync ended");
      link.send(target, () => {
        if (source.resync !== "source") return;
        Object.assign(source, { peerDisk: "up-to-date", resync: null, isCrashedPrimary: false });
        from.hasBitmap = false;
        source.changed("the resync ended");
      });
      // The source then goes on without suspending, although the target is up to date.
      if (sim.fault(0.15)) cut(source);
    });
  });
}

/** The network breaks this side's connection. Each side notices at its own time. */
export function cut(side: Drbd): void {
  const { link } = side;
  if (link === null || link.isCut) return;
  link.isCut = true;
  for (const end of [side, link.peerOf(side)]) end.noticeBreak(link);
}
