/** One version of the cluster's records, and the deltas with which hosts catch up. */
import type { RecordEntry, RecordsDelta, RecordsRef } from "@quorate/contracts";

export interface RecordsTable {
  readonly ref: RecordsRef;
  /** The table from which the writer of `ref` started. */
  readonly origin: RecordsRef | null;
  readonly entries: ReadonlyMap<string, RecordEntry>;
}

/** Orders refs from oldest to newest. Null, which stands for no table, is the oldest. */
export function compareRecordsRefs(left: RecordsRef | null, right: RecordsRef | null): number {
  if (left === null || right === null) return Number(left !== null) - Number(right !== null);
  return left.term - right.term || left.version - right.version;
}

export function sameRecordsRef(left: RecordsRef | null, right: RecordsRef | null): boolean {
  return compareRecordsRefs(left, right) === 0 && left?.writer === right?.writer;
}

/**
 * The entries that a host at `since` lacks. That is all of them unless `since` is known to be an ancestor of this
 * table.
 */
export function deltaSince({ ref, origin, entries }: RecordsTable, since: RecordsRef | null): RecordsDelta {
  const precedes = (later: RecordsRef | null) =>
    since !== null && later !== null && later.writer === since.writer && since.version <= later.version;
  const base = precedes(ref) || precedes(origin) ? since : null;
  const after = base?.version ?? 0;
  return {
    ref,
    origin,
    since: base,
    entries: [...entries.values()].filter(({ version }) => version > after),
  };
}

/** Applies a delta. Returns null if the delta was made for a different table. */
export function withDelta(table: RecordsTable | null, delta: RecordsDelta): RecordsTable | null {
  const { ref, origin, since } = delta;
  if (since !== null && !sameRecordsRef(since, table?.ref ?? null)) return null;
  const entries = new Map(since === null ? [] : table?.entries);
  for (const entry of delta.entries) entries.set(entry.key, entry);
  return { ref, origin, entries };
}
