/** What two sides of DRBD do when they meet or when one attaches a disk: compare generation ids for each volume. */
import type { Drbd } from "./drbd.ts";
import { Link } from "./link.ts";
import { resync } from "./resync.ts";
import type { Connection, Volume } from "./volume.ts";

type Agreement = { source: Volume; target: Volume } | "equal";
type Verdict = Agreement | "refused";

function descendsFrom(newer: Volume, older: Volume): boolean {
  return older.meta.generations.every((id, index) => newer.meta.generations[index] === id);
}

export function hasSplitBrain(a: Drbd, b: Drbd): boolean {
  if (a.meta === null || b.meta === null) return false;
  return a.volumes.some(
    (volume) => !descendsFrom(volume, volume.on(b)) && !descendsFrom(volume.on(b), volume),
  );
}

/** Follows `drbd_uuid_compare` and `drbd_sync_handshake`. Both sides have a disk. The bitmaps play no part. */
function compare(a: Volume, b: Volume): Verdict {
  const only = (has: (side: Volume) => boolean) => (has(a) === has(b) ? null : has(a) ? a : b);
  const [isANewer, isBNewer] = [descendsFrom(a, b), descendsFrom(b, a)];
  if (!isANewer && !isBNewer && a.meta.generations[0] !== b.meta.generations[0]) return "refused";
  let source = only(({ disk }) => disk !== "inconsistent");
  if (isANewer && isBNewer) {
    // A side that still has its bitmap has missed the end of a resync.
    source ??= only(({ meta }) => meta.hasBitmap) ?? only((side) => side.isCrashedPrimary);
    if (source === null && !a.isCrashedPrimary) return "equal";
    source ??= a.drbd.world.sim.chance(0.5) ? a : b;
  } else if (isANewer || isBNewer) source ??= isANewer ? a : b;
  else source ??= only(({ drbd }) => !drbd.discards);
  if (source === null || source.disk === "inconsistent") return "refused";
  return { source, target: source === a ? b : a };
}

function overwritesPrimary(verdict: Verdict): boolean {
  return typeof verdict === "object" && verdict.target.drbd.isPrimary && verdict.target.isWhole;
}

function verdictOnMeeting(a: Volume, b: Volume): Verdict {
  if (a.isAttached && b.isAttached) {
    const verdict = compare(a, b);
    return overwritesPrimary(verdict) ? "refused" : verdict;
  }
  // A diskless primary connects only to the data that it last served.
  const isOtherData = (side: Volume, peer: Volume) =>
    side.drbd.isPrimary &&
    !side.isAttached &&
    (!peer.isAttached || side.exposed !== peer.meta.generations.at(-1));
  return isOtherData(a, b) || isOtherData(b, a) ? "refused" : "equal";
}

function areOptionsRefused(a: Drbd, b: Drbd): boolean {
  if ((a.discards && b.discards) || a.allowsTwoPrimaries !== b.allowsTwoPrimaries) return true;
  return a.isPrimary && b.isPrimary && !a.allowsTwoPrimaries;
}

/** Both sides are `connecting` and reach each other. */
export function meet(a: Drbd, b: Drbd): void {
  const { sim } = a.world;
  const agreed = new Map<Volume, Agreement>();
  for (const volume of a.volumes) {
    const verdict = areOptionsRefused(a, b) ? "refused" : verdictOnMeeting(volume, volume.on(b));
    if (verdict === "refused") {
      // The side that refuses first may close the socket before the other has come to the same verdict.
      for (const side of sim.fault(0.2) ? [sim.chance(0.5) ? a : b] : [a, b]) side.dropLink("standalone");
      return;
    }
    agreed.set(volume, verdict);
  }
  if (refusesToThaw(a, b, agreed) || refusesToThaw(b, a, agreed)) return;
  const link = new Link(sim, [a, b]);
  for (const side of [a, b]) Object.assign(side, { link, connection: "connected", discards: false });
  for (const [volume, agreement] of agreed) agree(link, volume, agreement);
  for (const side of [a, b]) side.changed("connected");
  for (const side of [a, b]) if (side.isSuspended) side.continueIo();
}

/**
 * "Can not thaw IO with an only Consistent peer": the held writes of all volumes complete without it, and both try
 * again. Only the volume that noticed starts a generation. The peer may already have taken the others for up to date.
 */
function refusesToThaw(side: Drbd, peer: Drbd, agreed: ReadonlyMap<Volume, Agreement>): boolean {
  const equal = [...agreed].flatMap(([volume, agreement]) =>
    agreement === "equal" ? [volume.on(side)] : [],
  );
  const waiting = equal.find(
    (volume) =>
      volume.needsGeneration && volume.disk === "up-to-date" && volume.on(peer).disk === "consistent",
  );
  if (!side.isSuspended || waiting === undefined) return false;
  side.continueIo([waiting]);
  side.isSuspended = true;
  side.changed("met a peer that has rebooted");
  if (side.world.sim.chance(0.5)) {
    for (const volume of equal) if (volume.on(peer).isWhole) volume.on(peer).disk = "up-to-date";
    peer.changed("met a suspended primary");
  }
  return true;
}

export function attach(volume: Volume): boolean {
  const { drbd, meta } = volume;
  const peer = drbd.reachPeer();
  // Without good data on the peer, only the data that a primary last served is attached (since Linux 5.0).
  const isServing = (drbd.isPrimary || drbd.isPeerPrimary) && volume.peerDisk !== "up-to-date";
  if (isServing && volume.exposed !== undefined && volume.exposed !== meta.generations.at(-1)) return false;
  volume.load();
  drbd.flushesForBarriers = true;
  if (peer === null || drbd.link === null) {
    if (meta.isPeerOutdated) volume.peerDisk = "outdated";
    drbd.changed("attached");
    return true;
  }
  const other = volume.on(peer);
  const verdict = other.isAttached ? compare(volume, other) : "equal";
  if (
    verdict === "refused" ||
    (verdict !== "equal" && verdict.target === other && overwritesPrimary(verdict))
  ) {
    volume.disk = "diskless";
    return false;
  }
  agree(drbd.link, volume, verdict);
  for (const side of [drbd, peer]) side.changed("attached");
  return true;
}

function agree(link: Connection, a: Volume, agreement: Agreement): void {
  const b = a.on(link.peerOf(a.drbd));
  const wasTargetWhole = agreement !== "equal" && agreement.target.isWhole;
  // `consistent` and `outdated` do not exist on a connection, even if the peer has no disk to compare with.
  for (const side of [a, b])
    if (side.disk === "consistent" || side.disk === "outdated") side.disk = "up-to-date";
  if (agreement !== "equal" && agreement.target.disk === "up-to-date") agreement.target.disk = "outdated";
  for (const side of [a, b]) {
    const peer = side === a ? b : a;
    side.peerDisk = wasTargetWhole && peer.disk === "outdated" ? "consistent" : peer.disk;
    side.drbd.isPeerPrimary = peer.drbd.isPrimary;
    if (!side.isAttached && peer.isAttached) side.exposed = peer.meta.generations.at(-1);
    if (agreement !== "equal") side.resync = side === agreement.source ? "source" : "target";
    if (!peer.isAttached && (side.drbd.isPrimary || peer.drbd.isPrimary)) side.startGeneration();
  }
  if (agreement !== "equal") resync(link, agreement.source, agreement.target);
}
