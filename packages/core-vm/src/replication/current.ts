/** Decides whether this host's copy has every acknowledged write, and whether a VM may use it. */
import type { CopyReport, DiskCopy, Replication } from "@quorate/contracts";
import { copyOn, isOnlyCurrent, otherCopy } from "./records.ts";
import { type CopyFacts, keyOf, type PeerCopy, type ReplicationState, type SeenCopy } from "./state.ts";

/** A copy that both the record and this host have. */
export interface OwnCopy {
  readonly facts: CopyFacts;
  readonly record: Replication;
  readonly own: DiskCopy;
  readonly seen: SeenCopy;
  readonly other: DiskCopy | undefined;
  /** The other copy's report, if its host is in the view. */
  readonly peer: PeerCopy | undefined;
}

/** A deposed master can serve a record that is older than one on which this host has acted. */
export function recordOf({ record, seen }: CopyFacts): Replication | null {
  return record === null || record.epoch < (seen?.epoch ?? 0) ? null : record;
}

export function ownCopyOf(state: ReplicationState, facts: CopyFacts): OwnCopy | null {
  const [record, { seen }] = [recordOf(facts), facts];
  const own = record === null ? undefined : copyOn(record, state.config.node);
  if (record === null || own === undefined || seen?.copy !== own.id) return null;
  const other = otherCopy(record, own);
  const report = other === undefined ? undefined : state.peers[other.node]?.[facts.id];
  return { facts, record, own, seen, other, peer: report?.copy === other?.id ? report : undefined };
}

export function hasWholeData({ disk }: SeenCopy): boolean {
  return disk === "up-to-date" || disk === "consistent";
}

/** What DRBD says. It does not know of writes that a disk's cache has lost. */
export function isInSync({ disk, peer, resync }: SeenCopy): boolean {
  return disk === "up-to-date" && peer?.disk === "up-to-date" && resync === null;
}

/** It was shut down cleanly and has met no peer since, so the peer can have gone on without it only by a commit. */
export function hasSavedStamp({ own, seen }: OwnCopy): boolean {
  return own.stamp !== null && seen.savedStamp === own.stamp && !seen.isSuspect;
}

/**
 * The record alone is not enough. Without any commit, a primary goes on when its peer loses its disk, disconnects
 * politely or is resyncing. So the copy must also show that none of this has happened since the commit.
 */
export function isKnownCurrent(copy: OwnCopy): boolean {
  const { record, own, seen } = copy;
  if (!own.isCurrent || !hasWholeData(seen)) return false;
  if (seen.isAlone) return true;
  if (hasSavedStamp(copy) && seen.connection === "standalone") return true;
  // A primary and the only current copy have the best data that there is.
  if (seen.isSuspect && !seen.isPrimary && !isOnlyCurrent(record, own)) return false;
  const isUnchanged = seen.stamp !== null && seen.stamp === own.stamp;
  if (seen.disk === "consistent") return isUnchanged && isOnlyCurrent(record, own);
  // Every acknowledged write went through a primary, or the record would no longer list it.
  return isUnchanged || seen.isPrimary;
}

/** Whether the copy may acknowledge writes without its peer, and be promoted without it. */
export function isAlone({ record, own, seen }: OwnCopy): boolean {
  return seen.isAlone && seen.connection === "standalone" && isOnlyCurrent(record, own);
}

export function isSettled(state: ReplicationState, facts: CopyFacts): boolean {
  return facts.freshness === "fresh" && state.operations[keyOf(facts.id)] === undefined;
}

/** A copy gives up its saved stamp to meet its peer. The master may have ordered a start just before. */
function awaitsConfirmation(copy: OwnCopy): boolean {
  const { own, seen, peer } = copy;
  return own.isCurrent && !isKnownCurrent(copy) && seen.connection !== "standalone" && canMeet(peer);
}

export function canMeet(peer: CopyReport | undefined): boolean {
  return peer !== undefined && (peer.isUsable || peer.connection !== "standalone");
}

/** Whether an instance may open the disks. `refused` means that this host's copy is not known to be current. */
export function accessTo(state: ReplicationState, id: string): "granted" | "refused" | "pending" {
  const facts = state.copies[id];
  if (facts === undefined || !isSettled(state, facts) || facts.record === null) return "pending";
  const listed = copyOn(facts.record, state.config.node);
  if (listed?.stage === "source" || recordOf(facts) === null) return "pending";
  const copy = ownCopyOf(state, facts);
  if (copy === null || copy.record.end === "ended") return "refused";
  const { record, own, seen } = copy;
  // After a reboot the copy is attached first.
  if (!seen.isUp || awaitsConfirmation(copy)) return "pending";
  if (!isKnownCurrent(copy)) return "refused";
  if (!seen.isPrimary || seen.isSuspended) return "pending";
  if (facts.use === "incoming") return seen.peer === null ? "pending" : "granted";
  if (facts.use !== "owner") return "pending";
  return (seen.peer === null ? isOnlyCurrent(record, own) : !seen.peer.isPrimary) ? "granted" : "pending";
}

/** Whether the instance that has the source's files open may open the DRBD devices instead. */
export function maySwitch(state: ReplicationState, id: string): boolean {
  const facts = state.copies[id];
  if (facts?.use !== "switching" || !isSettled(state, facts)) return false;
  const copy = ownCopyOf(state, facts);
  return copy !== null && copy.seen.isPrimary && !copy.seen.isSuspended && isKnownCurrent(copy);
}

/**
 * Whether nothing that an ended instance wrote can still reach a copy. If the replication has ended, the next instance
 * opens the files, so the copy must also have been removed, which unlocks them.
 */
export function isReleased(state: ReplicationState, vmNumber: number): boolean {
  return (
    state.hasInspected &&
    Object.values(state.copies).every(
      (facts) =>
        facts.seen?.vmNumber !== vmNumber ||
        (isSettled(state, facts) && !facts.seen.isPrimary && facts.record?.end !== "ended"),
    )
  );
}
