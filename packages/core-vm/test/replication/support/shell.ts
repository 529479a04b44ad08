/** Carries out the steps of the core on the model of DRBD, as the comments on `ReplicationStep` specify. */
import type { CopyStep, SeenCopy } from "../../../src/replication/state.ts";
import { ALL_BLOCKS } from "./data.ts";
import type { Drbd } from "./drbd.ts";
import { attach } from "./handshake.ts";
import { invalidate } from "./resync.ts";
import type { Volume, VolumeMetadata } from "./volume.ts";

export const REPLICATION = "0000abcd";
export const VM_NUMBER = 7;

export function inspect(drbd: Drbd): SeenCopy[] {
  const { meta, isUp, isPrimary, disk, connection, stamp, peerDisk, volumes } = drbd;
  if (meta === null) return [];
  const isConnected = connection === "connected" && peerDisk !== "unknown";
  const resync = (["target", "source"] as const).find((role) => volumes.some((each) => each.resync === role));
  const hasFailedFlush = !drbd.flushesForBarriers && volumes.some(({ isAttached }) => isAttached);
  const seen: SeenCopy = {
    replication: REPLICATION,
    copy: meta.copy,
    vmNumber: VM_NUMBER,
    epoch: meta.epoch,
    isUp,
    isPrimary,
    isSuspended: drbd.isSuspended || drbd.isResuming,
    disk,
    connection,
    peer: isConnected ? { isPrimary: drbd.isPeerPrimary, disk: peerDisk } : null,
    isPeerOutdated: volumes.some((each) => each.peerDisk === "outdated"),
    resync: resync ?? null,
    stamp,
    savedStamp: meta.savedStamp ?? null,
    isAlone: meta.isAlone,
    allowsTwoPrimaries: drbd.allowsTwoPrimaries,
    hasFailedFlush,
    hasDifferences: volumes.some(({ isAttached, outOfSync }) => isAttached && outOfSync !== 0n),
    isSuspect: drbd.isSuspect || hasFailedFlush,
  };
  return [seen];
}

/** Returns whether the step succeeded. */
export function perform(drbd: Drbd, step: Exclude<CopyStep, { kind: "commit" }>): boolean {
  const { meta } = drbd;
  const { sim, data } = drbd.world;
  if (step.kind === "create") return meta === null && create(drbd, step);
  if (meta === null) return false;
  switch (step.kind) {
    case "attach":
      drbd.stamp = null;
      drbd.isUp = true;
      drbd.isConnectForbidden = drbd.connection === "standalone";
      return forEachVolume(drbd, (volume) => volume.isAttached || reviewAndAttach(volume));
    case "set-stamp":
      for (const volume of drbd.volumes) {
        if (drbd.flushData(volume)) continue;
        volume.meta.isSuspect = true;
        if (step.isPeerCurrent && drbd.isPrimary && volume.peerDisk === "up-to-date") drbd.failDisk(volume);
        return false;
      }
      drbd.stamp = `s${sim.nextNumber()}`;
      return true;
    case "clear-stamp":
      for (const volume of drbd.isUp ? drbd.volumes : [])
        if (!volume.isAttached) volume.meta.isSuspect = true;
      drbd.stamp = null;
      return true;
    case "mark-suspect":
      for (const volume of meta.volumes) volume.isSuspect = true;
      Object.assign(drbd, { stamp: null, flushesForBarriers: true });
      return true;
    case "invalidate":
      drbd.stamp = null;
      for (const volume of drbd.link === null ? [] : drbd.volumes)
        if (volume.resync === null && volume.outOfSync !== 0n) volume.meta.isSuspect = true;
      return forEachVolume(drbd, (volume) => !volume.meta.isSuspect || resyncFully(volume, "own"));
    case "invalidate-peer":
      return forEachVolume(
        drbd,
        (volume) => (!volume.meta.isSuspect && volume.outOfSync === 0n) || resyncFully(volume, "peer"),
      );
    case "connect":
      if (!drbd.isUp || drbd.connection !== "standalone") return false;
      endDirectUse(drbd);
      Object.assign(meta, { epoch: step.record.epoch, isAlone: false, hasConnected: true });
      delete meta.savedStamp;
      Object.assign(drbd, { allowsTwoPrimaries: false, isConnectForbidden: false });
      if (sim.fault(0.02)) return false;
      if (drbd.isPrimary && drbd.disk !== "up-to-date") return false;
      drbd.peerNode = step.record.copies.find(({ node }) => node !== drbd.node)?.node ?? null;
      Object.assign(drbd, { connection: "connecting", discards: step.discards });
      return true;
    case "disconnect":
      drbd.dropLink("standalone");
      meta.isAlone = false;
      delete meta.savedStamp;
      drbd.isConnectForbidden = true;
      return true;
    case "mark-alone":
      if (drbd.connection !== "standalone" || drbd.disk === "diskless") return false;
      drbd.isConnectForbidden = true;
      if (!drbd.isPrimary && drbd.volumes.some(({ peerDisk }) => peerDisk === "inconsistent"))
        if (!forEachVolume(drbd, newCurrentUuid)) return false;
      Object.assign(meta, { epoch: step.epoch, isAlone: true });
      delete meta.savedStamp;
      return true;
    case "resume":
      return resume(drbd);
    case "promote":
      endDirectUse(drbd);
      return drbd.disk !== "diskless" && drbd.flushesForBarriers && drbd.promote();
    case "demote":
      if (drbd.isSuspended || drbd.isResuming) {
        if (drbd.opener !== null) drbd.opener.isAlive = false;
        if (!resume(drbd)) return false;
      }
      return drbd.demote();
    case "two-primaries":
      // DRBD refuses options under which the present state would be invalid.
      if (!step.isAllowed && drbd.isPrimary && drbd.isPeerPrimary) return false;
      drbd.allowsTwoPrimaries = step.isAllowed;
      return true;
    case "down":
      if (drbd.isPrimary) return false;
      for (const volume of drbd.volumes) volume.storeBitmap();
      drbd.forget();
      return true;
    case "remove":
      if (drbd.isUp) return false;
      if (step.deletesData && meta.hasOwnFiles) for (const file of drbd.files) data.remove(file);
      Object.assign(drbd, { meta: null, stamp: null });
      return true;
  }
}

/** What the shell does after the core has stopped, if the host is shutting down. */
export function prepareShutdown(drbd: Drbd): void {
  const { meta, volumes } = drbd;
  if (meta === null || meta.isAlone || !drbd.isUp || drbd.isPrimary) return;
  // The shell disconnects from a primary only if the copy has a write cache.
  if (drbd.isPeerPrimary && drbd.world.sim.chance(0.5)) return;
  drbd.dropLink("standalone");
  drbd.isConnectForbidden = true;
  if (drbd.stamp === null || drbd.disk !== "up-to-date" || !drbd.flushesForBarriers) return;
  if (volumes.some(({ isPeerBehind }) => isPeerBehind)) return;
  if (volumes.every((volume) => drbd.flushData(volume))) meta.savedStamp = drbd.stamp;
}

/** A step runs one command for each volume. It may fail or be killed between two of them. */
function forEachVolume({ volumes, world }: Drbd, command: (volume: Volume) => boolean): boolean {
  return volumes.every((volume) => (volume.number === 0 || !world.sim.fault(0.1)) && command(volume));
}

function reviewAndAttach(volume: Volume): boolean {
  const { meta, drbd } = volume;
  if (volume.wasAttached) meta.isSuspect = true;
  volume.wasAttached = false;
  if (drbd.isDiskBroken) return false;
  const isServedByPeer = volume.peerDisk === "up-to-date" && (drbd.isPrimary || drbd.isPeerPrimary);
  // A resync clears its bits on both hosts before the data is flushed, so one that was interrupted starts again.
  if (meta.disk === "inconsistent" || (meta.isSuspect && isServedByPeer))
    Object.assign(meta, { disk: "inconsistent", outOfSync: ALL_BLOCKS, isSuspect: false });
  // An older Quorate may have attached the primary that has crashed.
  else if (meta.wasPrimary && !drbd.isPrimary && drbd.world.sim.fault(0.2)) meta.isSuspect = true;
  volume.wasAttached = attach(volume);
  return volume.wasAttached;
}

function resyncFully(volume: Volume, which: "own" | "peer"): boolean {
  if (!invalidate(volume, which)) return false;
  volume.meta.isSuspect = false;
  return true;
}

function resume(drbd: Drbd): boolean {
  drbd.isResuming = true;
  if (!forEachVolume(drbd, (volume) => resumeIo(drbd, volume))) return false;
  drbd.isResuming = false;
  return true;
}

/** It ends the suspension of all volumes, but starts a generation only for this one. */
function resumeIo(drbd: Drbd, volume: Volume): boolean {
  if (drbd.isSuspended) drbd.continueIo([volume]);
  else if (volume.needsGeneration) volume.startGeneration();
  drbd.changed("resumed");
  return true;
}

function newCurrentUuid(volume: Volume): boolean {
  if (volume.disk !== "up-to-date") return volume.isAttached;
  volume.meta.hasBitmap = false;
  volume.startGeneration();
  return true;
}

function endDirectUse({ meta, files }: Drbd): void {
  if (meta?.hasConnected === false) for (const file of files) file.flush();
}

function create(drbd: Drbd, { record, copy }: CopyStep & { kind: "create" }): boolean {
  if (drbd.isDiskBroken) return false;
  const { sim, data } = drbd.world;
  const isSource = copy.stage === "source";
  const volumes = data.filesOf(copy.paths).map((file): VolumeMetadata => {
    file.flush();
    return {
      ...{ file, disk: isSource ? "consistent" : "inconsistent", isPeerOutdated: isSource },
      ...{ generations: isSource ? [sim.nextNumber()] : [], hasBitmap: isSource },
      ...{
        wasPrimary: false,
        wasConnected: false,
        isCrashedPrimary: false,
        isSuspect: false,
        outOfSync: 0n,
        log: [],
      },
    };
  });
  const { id, hasOwnFiles } = copy;
  drbd.meta = { copy: id, hasOwnFiles, volumes, epoch: record.epoch, isAlone: isSource, hasConnected: false };
  return true;
}
