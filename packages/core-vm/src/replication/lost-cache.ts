/** Finds and repairs the cases in which DRBD calls two copies up to date although a disk's cache has lost writes. */
import { isInSync, isKnownCurrent, type OwnCopy } from "./current.ts";
import type { CopyStep } from "./state.ts";

/**
 * DRBD resyncs only a volume whose generation ids differ. It starts no generation if the peer loses its cache just after
 * a demotion, or for the further volumes of a suspended primary that meets a rebooted peer. Only the bitmap then tells.
 * Differences on both sides are those of a comparison, and say nothing about which copy is better.
 */
export function mayPeerLackWrites(copy: OwnCopy): boolean {
  const { seen, peer } = copy;
  if (isKnownCurrent(copy)) return seen.hasDifferences || seen.isSuspect;
  return seen.hasDifferences && !seen.isSuspect && peer?.hasDifferences !== true;
}

/** Resyncs every block from a copy that is known to be current to one that is in doubt. */
export function fullResync(copy: OwnCopy): CopyStep | null {
  const { facts, seen, other, peer } = copy;
  if (!isInSync(seen) || other === undefined || peer === undefined) return null;
  // Such a report is from before this connection, and may rest on a saved stamp.
  if (peer.connection === "standalone") return null;
  if (other.isCurrent && peer.isUsable) return seen.isSuspect ? { kind: "invalidate", id: facts.id } : null;
  // This host's record may be too old to list a peer that is current, and that has what this copy has lost.
  if (seen.isSuspect && peer.isUsable) return null;
  const isConfirmable = peer.stamp !== null && peer.stamp !== other.stamp;
  return isConfirmable && isKnownCurrent(copy) && mayPeerLackWrites(copy)
    ? { kind: "invalidate-peer", id: facts.id }
    : null;
}
