/** Carries out the steps of the core on the model of DRBD, as the comments on `ReplicationStep` specify. */
import type { CopyStep, SeenCopy } from "../../../src/replication/state.ts";
import type { Drbd } from "./drbd.ts";
import { attach } from "./handshake.ts";

export const REPLICATION = "0000abcd";
export const VM_NUMBER = 7;

export function inspect(drbd: Drbd): SeenCopy[] {
  const { meta, isUp, isPrimary, isSuspended, disk, connection, resync, stamp, peerDisk } = drbd;
  if (meta === null) return [];
  const isConnected = connection === "connected" && peerDisk !== "unknown";
  const seen: SeenCopy = {
    replication: REPLICATION,
    copy: meta.copy,
    vmNumber: VM_NUMBER,
    epoch: meta.epoch,
    isUp,
    isPrimary,
    isSuspended,
    disk,
    connection,
    peer: isConnected ? { isPrimary: drbd.isPeerPrimary, disk: peerDisk } : null,
    isPeerOutdated: peerDisk === "outdated",
    resync,
    stamp,
    isAlone: meta.isAlone,
    allowsTwoPrimaries: drbd.allowsTwoPrimaries,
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
      return attach(drbd);
    case "set-stamp":
    case "clear-stamp":
      drbd.stamp = step.kind === "set-stamp" ? `s${sim.nextNumber()}` : null;
      return true;
    case "connect":
      Object.assign(meta, { epoch: step.record.epoch, isAlone: false });
      drbd.allowsTwoPrimaries = false;
      if (!drbd.isUp || drbd.connection !== "standalone" || sim.fault(0.02)) return false;
      if (drbd.isPrimary && drbd.disk !== "up-to-date") return false;
      drbd.peerNode = step.record.copies.find(({ node }) => node !== drbd.node)?.node ?? null;
      Object.assign(drbd, { connection: "connecting", discards: step.discards });
      return true;
    case "disconnect":
      drbd.dropLink("standalone");
      meta.isAlone = false;
      return true;
    case "mark-alone":
      if (!drbd.isPrimary && drbd.peerDisk === "inconsistent" && drbd.disk === "up-to-date") {
        meta.hasBitmap = false;
        drbd.startGeneration();
      }
      Object.assign(meta, { epoch: step.epoch, isAlone: true });
      return true;
    case "resume":
      if (drbd.isSuspended) drbd.continueIo();
      drbd.changed("resumed");
      return true;
    case "promote":
      return drbd.promote();
    case "demote":
      if (drbd.isSuspended) {
        if (drbd.opener !== null) drbd.opener.isAlive = false;
        drbd.continueIo();
      }
      return drbd.demote();
    case "two-primaries":
      // DRBD refuses options under which the present state would be invalid.
      if (!step.isAllowed && drbd.isPrimary && drbd.isPeerPrimary) return false;
      drbd.allowsTwoPrimaries = step.isAllowed;
      return true;
    case "down":
      if (drbd.isPrimary) return false;
      drbd.forget();
      return true;
    case "remove":
      if (drbd.isUp) return false;
      if (step.deletesData && meta.hasOwnFiles) data.destroy(meta.path, "a removal");
      Object.assign(drbd, { meta: null, stamp: null });
      return true;
  }
}

function create(drbd: Drbd, { record, copy }: CopyStep & { kind: "create" }): boolean {
  if (drbd.isDiskBroken) return false;
  const isSource = copy.stage === "source";
  drbd.meta = {
    copy: copy.id,
    path: copy.paths.join(),
    hasOwnFiles: copy.hasOwnFiles,
    epoch: record.epoch,
    isAlone: isSource,
    disk: isSource ? "consistent" : "inconsistent",
    isPeerOutdated: isSource,
    wasPrimary: false,
    generations: isSource ? [drbd.world.sim.nextNumber()] : [],
    hasBitmap: isSource,
  };
  return true;
}
