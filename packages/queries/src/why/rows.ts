import { type NodeId, type ReasonCode, type Role, splitVmNames } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { durationUs, isPeerState, isRemoval, peerOf, textFact } from "../incidents/rows.ts";
import { CAUSE_MS } from "../incidents/timing.ts";

export const CAUSE_US = CAUSE_MS * 1000;

const LEASE_CHANGES: readonly ReasonCode[] = [
  "VM_RUNS_ON",
  "VM_LEASE_REGAINED",
  "VM_LEASE_LAPSED",
  "VM_REACHABLE",
];

/** The VMs that a decision is about. */
export function vmsOf(row: JournalRow): string[] {
  const one = textFact(row, "vm");
  const many = textFact(row, "vms");
  return [...(one === null ? [] : [one]), ...(many === null ? [] : splitVmNames(many))];
}

export function roleAfter(row: JournalRow): Role | null {
  if (row.event !== "quorum.role_changed") return null;
  return row.new === "master" || row.new === "slave" || row.new === "suspended" ? row.new : null;
}

/** The two rows were made in the same boot, so that their monotonic stamps can be compared. */
export function isSameBoot(left: JournalRow, right: JournalRow): boolean {
  return left.bootId === right.bootId;
}

/**
 * Returns the rows from `beforeUs` before `row` to `afterUs` after it, within the same boot. An earlier row's window is
 * widened by its duration. A stall that was going on at `row` is included too, because it is recorded only at its end.
 */
export function around(
  rows: readonly JournalRow[],
  row: JournalRow,
  beforeUs: number,
  afterUs: number,
): JournalRow[] {
  return rows.filter((other) => {
    if (!isSameBoot(other, row)) return false;
    const distanceUs = other.monoUs - row.monoUs;
    if (distanceUs > afterUs) return !isPeerState(other) && distanceUs <= durationUs(other);
    return distanceUs >= -beforeUs || (distanceUs < 0 && distanceUs + durationUs(other) >= -beforeUs);
  });
}

/**
 * Returns true for a change of role or master that is part of startup, because the node has not yet been a member in
 * this boot.
 */
export function isFirstOfBoot(rows: readonly JournalRow[], row: JournalRow): boolean {
  if (row.event !== "quorum.master_changed" && row.event !== "quorum.role_changed") return false;
  // The rows may begin in the middle of a boot, so the earlier state is read from a row's `old` value.
  const hasServed = ({ old }: JournalRow) => old === "slave" || old === "master" || typeof old === "number";
  if (hasServed(row)) return false;
  return !rows
    .slice(0, rows.indexOf(row))
    .some(
      (earlier) =>
        isSameBoot(earlier, row) &&
        ((roleAfter(earlier) ?? "suspended") !== "suspended" ||
          (earlier.event === row.event && hasServed(earlier))),
    );
}

/**
 * Returns the record of an unclean shutdown if the row belongs to the boot after it, and the node had not yet joined
 * the cluster.
 */
export function uncleanBootOf(rows: readonly JournalRow[], row: JournalRow): JournalRow | undefined {
  if (row.code === "HOST_WENT_DOWN") return row;
  const hasJoined = rows
    .slice(0, rows.indexOf(row))
    .some((earlier) => isSameBoot(earlier, row) && (roleAfter(earlier) ?? "suspended") !== "suspended");
  return hasJoined
    ? undefined
    : rows.find((other) => other.code === "HOST_WENT_DOWN" && isSameBoot(other, row));
}

/** Returns the row at which a VM began to run on without a lease, if `row` says that it was cut off after that. */
export function runningOnBefore(rows: readonly JournalRow[], row: JournalRow): JournalRow | undefined {
  if (row.code !== "VM_LEASE_LAPSED") return undefined;
  const last = rows
    .slice(0, rows.indexOf(row))
    .findLast((each) => textFact(each, "vm") === textFact(row, "vm") && LEASE_CHANGES.includes(each.code));
  return last?.code === "VM_RUNS_ON" && isSameBoot(last, row) ? last : undefined;
}

/** The removals of hosts whose own journal is missing. Nobody else has recorded whether a VM ran there before. */
export function removalsWithoutJournal(journals: readonly (readonly JournalRow[])[]): JournalRow[] {
  const asked = new Set(journals.map((rows) => rows[0]?.node ?? null));
  return journals.flatMap((rows) => rows.filter((row) => isRemoval(row) && !asked.has(peerOf(row))));
}

/** Returns the node that this node last regarded as master before the row, which may be itself. */
export function masterBefore(rows: readonly JournalRow[], row: JournalRow): NodeId | null {
  const index = rows.indexOf(row);
  for (let at = index - 1; at >= 0; at--) {
    const earlier = rows[at];
    if (earlier === undefined) continue;
    const leader = leaderAfter(earlier);
    if (leader !== null) return leader;
  }
  return null;
}

/** Returns the most recent master that the row mentions, or null if it mentions none. */
export function leaderAfter(row: JournalRow): NodeId | null {
  if (row.event === "quorum.master_changed") {
    if (typeof row.new === "number") return row.new;
    if (typeof row.old === "number") return row.old;
  }
  return roleAfter(row) === "master" ? row.node : null;
}
