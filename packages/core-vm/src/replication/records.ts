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

/** Makes `own` the only current copy, and carries out a replacement that keeps it. */
export function withOnlyCurrent(record: Replication, own: DiskCopy, stamp: string | null): Replication {
  const { replacement, ...rest } = record;
  const before = otherCopy(record, own);
  const other = replacement?.keep === own.id ? replacement.copy : before;
  const others = other == null ? [] : [{ ...other, isCurrent: false, stamp: null }];
  // A replacement that keeps the other copy is dropped, because that copy may no longer be the one to keep.
  return nextEpoch(rest, { copies: [{ ...own, isCurrent: true, stamp }, ...others] });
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
