/** The changes that a replication's record goes through. Each function returns the next epoch. */
import type { DiskCopy, NodeId, Replication } from "@quorate/contracts";

export function copyOn({ copies }: Replication, node: NodeId): DiskCopy | undefined {
  return copies.find((copy) => copy.node === node);
}

export function otherCopy({ copies }: Replication, { id }: DiskCopy): DiskCopy | undefined {
  return copies.find((copy) => copy.id !== id);
}

export function isOnlyCurrent(record: Replication, copy: DiskCopy): boolean {
  return copy.isCurrent && otherCopy(record, copy)?.isCurrent !== true;
}

export function nextEpoch(record: Replication, change: Partial<Replication>): Replication {
  return { ...record, ...change, epoch: record.epoch + 1 };
}

export function withCopy(record: Replication, changed: DiskCopy): Replication {
  return nextEpoch(record, {
    copies: record.copies.map((copy) => (copy.id === changed.id ? changed : copy)),
  });
}

/** Makes `own` the only current copy. */
export function withOnlyCurrent(record: Replication, own: DiskCopy, stamp: string | null): Replication {
  const { replacement, ...rest } = record;
  const other = otherCopy(record, own);
  const others = other === undefined ? [] : [{ ...other, isCurrent: false, stamp: null }];
  // A replacement that keeps the other copy is dropped, because that copy may no longer be the one to keep.
  return nextEpoch(replacement?.keep === own.id ? record : rest, {
    copies: [{ ...own, isCurrent: true, stamp }, ...others],
  });
}

/** Asks the host of `kept` to replace the other copy by `copy`, or to drop it. */
export function withReplacementOrder(
  record: Replication,
  kept: DiskCopy,
  copy: DiskCopy | null,
): Replication {
  return nextEpoch(record, { replacement: { keep: kept.id, copy } });
}

/** Carries out the replacement that keeps `own`. */
export function withReplacement(record: Replication, own: DiskCopy): Replication {
  const { replacement, ...rest } = record;
  const others = replacement?.copy == null ? [] : [{ ...replacement.copy, isCurrent: false, stamp: null }];
  return nextEpoch(rest, { copies: [own, ...others] });
}

/**
 * An operator's decision that the data of `chosen` is the VM's, whatever it lacks. That copy is set up anew as `id`. The
 * data of the other one stays on its host, because it may hold the lost writes.
 */
export function withChosenCopy(record: Replication, chosen: DiskCopy, id: string): Replication {
  const { replacement: _dropped, ...rest } = record;
  return nextEpoch(rest, {
    copies: [{ ...chosen, id, stage: "source", isCurrent: false, stamp: null }],
    spared: [...new Set([...record.spared, ...record.copies.map((copy) => copy.id)])],
  });
}

/** Ends the replication, and leaves the data of its copies where it is. */
export function withEnd(record: Replication): Replication {
  const { replacement: _dropped, ...rest } = record;
  const spared = [...new Set([...record.spared, ...record.copies.map((copy) => copy.id)])];
  return nextEpoch(rest, { end: "ended", spared });
}
