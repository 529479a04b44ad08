/** Decides, from the reports of a VM's two copies, what is known of their equality and what may be done. */
import type { CopyReport, DiskCopy, NodeId, Verification } from "@quorate/contracts";

const DAY_MS = 86_400_000;

/** A copy of the record. It has no report while its host is away. */
export interface ReportedCopy extends Pick<DiskCopy, "id" | "node"> {
  readonly report: CopyReport | undefined;
}

/** Returns undefined if no host reports its copy. */
export function verificationOf(copies: readonly ReportedCopy[]): Verification | undefined {
  if (copies.every(({ report }) => report === undefined)) return undefined;
  const reported = copies.flatMap(({ report }) => report?.verification ?? []);
  const results = reported.flatMap(({ last }) => (last !== undefined && isAbout(last, copies) ? last : []));
  // The hosts store a result one after the other, so one host may still report the previous result.
  const last = results.find(({ differingBytes }) => differingBytes > 0) ?? results[0];
  const isUnverified = reported.some((each) => each.isUnverified);
  const otherwise = isUnverified ? "unverified" : last === undefined ? "new" : "equal";
  const progress = reported.find((each) => each.progress !== undefined)?.progress;
  const failure = reported.find((each) => each.failure !== undefined)?.failure;
  return {
    state: (last?.differingBytes ?? 0) > 0 ? "different" : otherwise,
    ...(last === undefined ? {} : { atMs: last.atMs, differingBytes: last.differingBytes }),
    ...(progress === undefined ? {} : { progress }),
    ...(failure === undefined ? {} : { failure }),
  };
}

/**
 * In a qcow2 image with a hole in its tables, the data behind that hole looks like a leak. Freeing it would destroy it
 * in the other copy too.
 */
export function mayFreeLeaks(own: {
  isUnverified: boolean;
  result: { differingBytes: number } | undefined;
}): boolean {
  return !own.isUnverified && (own.result?.differingBytes ?? 0) === 0;
}

export function isAbout(result: { copies: readonly string[] }, copies: readonly { id: string }[]): boolean {
  return copies.length === 2 && copies.every(({ id }) => result.copies.includes(id));
}

/** The host that compares the copies. It does not depend on where the VM runs, so a migration interrupts nothing. */
export function comparingHost(copies: readonly { node: NodeId }[]): NodeId {
  return Math.min(...copies.map(({ node }) => node));
}

/** Returns why the copies cannot be compared at present, in words that follow "because", or null. */
export function whyNotComparable(copies: readonly ReportedCopy[]): string | null {
  if (copies.length < 2) return "there is no second copy";
  for (const { node, report } of copies) {
    if (report?.verification === undefined) return `node ${node} does not report its copy`;
    if (report.state !== "current") return `the copy on node ${node} is not current`;
  }
  return copies.every(({ report }) => report?.connection === "connected") ? null : "they are not connected";
}

export interface Schedule {
  readonly nowMs: number;
  /** Zero means never. */
  readonly everyDays: number;
  /** When the comparing host's copy was created or last compared. */
  readonly sinceMs: number;
}

/** Copies that are unverified, or whose comparison has failed, are compared whatever the schedule says. */
export function isComparisonDue(copies: readonly ReportedCopy[], schedule: Schedule): boolean {
  const { nowMs, everyDays, sinceMs } = schedule;
  if (whyNotComparable(copies) !== null || verificationOf(copies)?.progress !== undefined) return false;
  const reported = copies.flatMap(({ report }) => report?.verification ?? []);
  if (reported.some(({ isUnverified, failure }) => isUnverified || failure !== undefined)) return true;
  // A time far in the future comes from a clock that was wrong, and must not suspend the schedule.
  return everyDays > 0 && Math.abs(nowMs - sinceMs) >= everyDays * DAY_MS;
}
