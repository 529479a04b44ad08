/** Chooses the next step for one copy. */
import { hasFailed, orderStep, sortedValues, waitsUntil } from "@quorate/core-step";
import type { DiskCopy, Replication } from "@quorate/contracts";
import {
  canMeet,
  hasSavedStamp,
  hasWholeData,
  isAlone,
  isInSync,
  isKnownCurrent,
  isSettled,
  type OwnCopy,
  ownCopyOf,
  recordOf,
} from "./current.ts";
import { copyOn, nextEpoch, withCopy, withOnlyCurrent, withReplacement } from "./records.ts";
import { fullResync, mayPeerLackWrites } from "./lost-cache.ts";
import { type CopyFacts, type CopyStep, keyOf, type ReplicationContext, type SeenCopy } from "./state.ts";

/** A disk that has failed is tried again after this long. */
const REATTACH_US = 60_000_000;
/** DRBD gives up a connection that it cannot authenticate, or on which it finds a split brain. */
const RECONNECT_TOKENS = 2;

export function planCopies(context: ReplicationContext): void {
  const { state, nowUs } = context;
  for (const facts of sortedValues(state.copies)) {
    const step = isSettled(state, facts) && facts.use !== null ? nextStep(context, facts) : null;
    if (step === null || !orderStep(context, keyOf(facts.id), step)) continue;
    if (!hasFailed(state, keyOf(facts.id), step.kind)) explainLoss(context, facts, step);
    if (step.kind === "attach" && facts.seen?.isUp === true) facts.attachAtUs = nowUs + REATTACH_US;
    if (step.kind !== "connect") continue;
    facts.aloneIn = null;
    facts.connectAtUs = nowUs + RECONNECT_TOKENS * state.config.tokenUs;
  }
}

/** Logs a step that deletes files or kills processes. */
function explainLoss(context: ReplicationContext, { id, seen }: CopyFacts, step: CopyStep): void {
  if (step.kind === "remove") {
    const files = step.deletesData
      ? "The image files that Quorate created for it are deleted"
      : "Its images stay";
    const message = `The copy on this host is being removed, because ${step.why}. ${files}.`;
    context.recordReason("COPY_REMOVED", message, { replication: id });
  }
  if (step.kind === "demote" && seen?.isSuspended === true) {
    const message =
      "Any process of the VM that is left here is being killed, because this copy may not complete its writes.";
    context.recordReason("VM_DESTROYED", message, { replication: id });
  }
}

function nextStep(context: ReplicationContext, facts: CopyFacts): CopyStep | null {
  const { id, seen, use } = facts;
  const record = recordOf(facts);
  const own = record === null ? undefined : copyOn(record, context.state.config.node);
  if (seen?.isPrimary === true) {
    // The other copy has taken over, so this one never completes another write.
    const isSuperseded = record !== null && (own?.id !== seen.copy || !own.isCurrent);
    // Only the source may go on. The target is killed, so that the migration does not complete.
    const isCutOff = use === "incoming" && seen.peer === null;
    if (use === "none" || use === "direct" || isSuperseded || isCutOff)
      return { kind: "demote", id, vmNumber: seen.vmNumber };
  }
  if (record === null) return null;
  const hasEnded = record.end === "ended" && (use === "none" || use === "direct");
  if (seen !== null && (hasEnded || seen.copy !== own?.id)) return removal(record, seen, own !== undefined);
  if (hasEnded || own === undefined) return null;
  // DRBD would not see the writes of an instance that has the source's files open.
  if (use === "direct" && own.stage === "source") return null;
  if (seen === null) return own.stage === "created" ? null : creation(facts, record, own);
  const copy = ownCopyOf(context.state, facts);
  if (copy === null) return null;
  const step = upkeep(context, copy);
  if (step !== null || own.stage !== "created") return step;
  if (needsToBeAlone(context, copy)) return stepToBeAlone(copy);
  return roleChange(copy) ?? fullResync(copy) ?? confirmation(copy) ?? connection(context, copy);
}

/**
 * An old record may ask for a copy that was created long ago, and whose metadata has since been lost or removed. A
 * commit that changes nothing proves that the record is not that old.
 */
function creation({ id, hasCommitted }: CopyFacts, record: Replication, copy: DiskCopy): CopyStep {
  if (!hasCommitted) return { kind: "commit", id, before: record, record: nextEpoch(record, {}) };
  return { kind: "create", id, record, copy };
}

/** The data of a copy that was replaced stays until its successor is current. */
function removal(record: Replication, seen: SeenCopy, hasSuccessorHere: boolean): CopyStep | null {
  const { id, copies, spared, end } = record;
  if (seen.isUp) return { kind: "down", id };
  if (spared.includes(seen.copy))
    return { kind: "remove", id, deletesData: false, why: "it is no longer part of the replication" };
  const isRedundant = copies.filter(({ isCurrent }) => isCurrent).length === 2;
  const why = end === undefined ? "another copy has replaced it" : "the replication was ended";
  return isRedundant || end !== undefined || hasSuccessorHere
    ? { kind: "remove", id, deletesData: true, why }
    : null;
}

/** Attaches the disks, and keeps the stamp and the mark true. */
function upkeep(context: ReplicationContext, copy: OwnCopy): CopyStep | null {
  const { facts, record, own, seen } = copy;
  const { id } = facts;
  // An administrator has connected it without its resource file, or under an older Quorate.
  if (seen.isAlone && seen.connection !== "standalone") return { kind: "disconnect", id };
  if (hasSavedStamp(copy) && seen.connection !== "standalone") return { kind: "disconnect", id };
  // The step could hang while I/O is suspended.
  if (seen.hasFailedFlush && !seen.isSuspended) return { kind: "mark-suspect", id };
  if (seen.stamp !== null && !hasWholeData(seen)) return { kind: "clear-stamp", id };
  if (seen.disk === "diskless") {
    // A peer that meets a copy without a disk takes itself for up to date.
    if (seen.connection === "connecting") return { kind: "disconnect", id };
    // DRBD resolves a split brain only when it connects, and refuses to attach such a disk during a connection.
    // The first attempt keeps the connection, because dropping it makes a primary wait for a commit.
    const isRetry = !seen.isPrimary && facts.attachAtUs > 0;
    if (seen.connection === "connected" && isRetry && !waitsUntil(context, facts.attachAtUs))
      return { kind: "disconnect", id };
    // Of two primaries, a source that misses the end of a resync starts no generation, and may then seem the older one.
    const isMigrating = seen.isPrimary && seen.allowsTwoPrimaries;
    if (!seen.isUp || (!isMigrating && !waitsUntil(context, facts.attachAtUs)))
      return { kind: "attach", id, record, copy: own };
  }
  if (seen.stamp === null && hasWholeData(seen) && seen.resync !== "target")
    return { kind: "set-stamp", id, isPeerCurrent: isPeerCurrent(copy) };
  if (own.stage === "created" || seen.disk === "diskless") return null;
  const created = { ...own, stage: "created" as const, isCurrent: own.stage === "source" };
  return { kind: "commit", id, before: record, record: withCopy(record, created) };
}

function needsToBeAlone(context: ReplicationContext, copy: OwnCopy): boolean {
  const { facts, record, own, seen, other, peer } = copy;
  if (!isKnownCurrent(copy) || waitsUntil(context, facts.aloneAtUs)) return false;
  // A copy that is idle must not cut off a VM that runs on the other one.
  const isPeerIdle = (seen.peer ?? peer)?.isPrimary === false;
  const isIdle = facts.use === "none" && (isPeerIdle || (seen.peer === null && other?.isCurrent !== true));
  const isInUse = facts.use === "owner" || facts.use === "switching";
  if (record.replacement?.keep === own.id && (isInUse || isIdle)) return true;
  if (facts.use !== "owner" || isAlone(copy)) return false;
  // A peer that is still primary belongs to a host that was fenced, and may still be writing.
  if (!seen.isPrimary) return seen.peer === null || seen.peer.isPrimary;
  // The commit needs the vote of the peer's host, so it cannot wait until the connection ends.
  if (seen.peer !== null) return peer?.goesDown === true && !seen.peer.isPrimary;
  return seen.isSuspended || other?.isCurrent === true || !isPeerWaiting(copy);
}

/**
 * The commit is always a new one, and follows the disconnect. It thereby also defeats any commit still in flight that
 * would make the other copy current.
 */
function stepToBeAlone(copy: OwnCopy): CopyStep {
  const { facts, record, own, seen } = copy;
  const { id } = facts;
  if (seen.connection !== "standalone") return { kind: "disconnect", id };
  // A commit that failed may be stored much later, so the other copy is replaced only once no VM can run on it.
  if (isAlone(copy)) return { kind: "commit", id, before: record, record: withReplacement(record, own) };
  if (facts.aloneIn === record.epoch) return { kind: "mark-alone", id, epoch: record.epoch };
  return { kind: "commit", id, before: record, record: withOnlyCurrent(record, own, seen.stamp) };
}

function roleChange(copy: OwnCopy): CopyStep | null {
  const { facts, seen, peer } = copy;
  const { id, use } = facts;
  if (seen.isSuspended && isAlone(copy) && hasWholeData(seen)) return { kind: "resume", id };
  const isSource =
    use === "outgoing" && seen.isPrimary && seen.resync !== "target" && peer?.isReceiving === true;
  const areBothPrimary = seen.isPrimary && seen.peer?.isPrimary === true;
  const isAllowed = seen.peer !== null && (use === "incoming" || isSource || areBothPrimary);
  // At all other times DRBD itself refuses a second primary, for example after a promotion that was delayed.
  if (isAllowed !== seen.allowsTwoPrimaries) return { kind: "two-primaries", id, isAllowed };
  if (seen.isPrimary || !isKnownCurrent(copy)) return null;
  if (use === "incoming")
    return isAllowed && peer?.allowsTwoPrimaries === true ? { kind: "promote", id } : null;
  if (use === "switching") return isAlone(copy) ? { kind: "promote", id } : null;
  const mayPromote = use === "owner" && (isAlone(copy) || seen.peer?.isPrimary === false);
  return mayPromote ? { kind: "promote", id } : null;
}

/** Commits the stamps under which the copies are current. */
function confirmation(copy: OwnCopy): CopyStep | null {
  const { facts, record, own, seen, other, peer } = copy;
  const { id } = facts;
  // A new stamp would void the saved one, and says nothing about a disk that DRBD has not compared.
  if (hasSavedStamp(copy)) return null;
  // After a blackout DRBD's generation ids tell which of the two is newer, if there are two.
  const isNewest = seen.resync === "source" || other?.stage !== "created";
  const isCurrent = isKnownCurrent(copy) || (own.isCurrent && isNewest && hasWholeData(seen));
  if (isCurrent && seen.stamp !== own.stamp)
    return { kind: "commit", id, before: record, record: withCopy(record, { ...own, stamp: seen.stamp }) };
  // Only the other host makes a copy current. The copy's own host may still see a connection that the other has dropped.
  const stamp = peer?.stamp ?? null;
  if (!isInSync(seen) || other === undefined || stamp === null || stamp === other.stamp) return null;
  if (mayPeerLackWrites(copy)) return null;
  return {
    kind: "commit",
    id,
    before: record,
    record: withCopy(record, { ...other, isCurrent: true, stamp }),
  };
}

function connection(context: ReplicationContext, copy: OwnCopy): CopyStep | null {
  const { facts, record, own, seen, other } = copy;
  const { id } = facts;
  if (seen.connection !== "standalone" || other?.stage !== "created") return null;
  // The first resync copies every block, so until then it does not matter which way a write takes to the files.
  if (facts.use === "switching" || facts.use === "direct") return null;
  if (seen.disk === "diskless") return null;
  // The mark lets this copy start its VM after a blackout, so it is kept for as long as the other host is away.
  if (seen.isAlone && !isPeerWaiting(copy)) return null;
  if (hasSavedStamp(copy) && !canMeet(copy.peer)) return null;
  if (waitsUntil(context, facts.connectAtUs)) return null;
  // If this disk fails while they connect, DRBD makes the outdated copy up to date, and that may still have its stamp.
  if (seen.isPeerOutdated && !seen.isAlone && (other.stamp !== null || !facts.hasCommitted))
    return { kind: "commit", id, before: record, record: withCopy(record, { ...other, stamp: null }) };
  return { kind: "connect", id, record, discards: !own.isCurrent };
}

function isPeerWaiting({ peer }: OwnCopy): boolean {
  return peer !== undefined && peer.connection !== "standalone" && !peer.isPrimary && !peer.goesDown;
}

/** The other host knows best, and this host's record may be old. */
function isPeerCurrent({ other, peer }: OwnCopy): boolean {
  return peer?.isUsable ?? other?.isCurrent === true;
}
