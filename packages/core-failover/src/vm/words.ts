/**
 * The words that a master and the hosts of virtual machines exchange (their form is in contracts), and their order.
 */
import type { PlacementName, VmRecord } from "@quorate/contracts";

export const FIRST_PLACEMENT: PlacementName = { term: 0, number: 0 };

export function comparePlacements(left: PlacementName, right: PlacementName): number {
  return left.term - right.term || left.number - right.number;
}

type MaybePlacement = PlacementName | null | undefined;

/** What has no placement is the same as nothing else. */
export function samePlacement(left: MaybePlacement, right: MaybePlacement): boolean {
  return left != null && right != null && left.term === right.term && left.number === right.number;
}

export function nameOf(placement: PlacementName): string {
  return `${placement.term}.${placement.number}`;
}

type Revised = Pick<VmRecord, "placement" | "revision">;

/** Newest of two records of one machine: by placement, then by revision. */
export function compareRecords(left: Revised, right: Revised): number {
  return comparePlacements(left.placement, right.placement) || left.revision - right.revision;
}

/** Whether a lapsed lease alone fences it: what was started, and what would be started next. */
export function isGated({ gated, started }: VmRecord): boolean {
  return gated && started?.gated !== false;
}

/** Whoever takes over counts for it on the watchdog of its host. */
export function isPromised(record: VmRecord): boolean {
  return record.watchdogUs !== undefined && !isGated(record);
}

/** Of two promises of a watchdog the shorter one is kept. */
export function promiseOf(left: number | undefined, right: number | undefined): { watchdogUs?: number } {
  const watchdogUs = left === undefined || right === undefined ? (left ?? right) : Math.min(left, right);
  return watchdogUs === undefined ? {} : { watchdogUs };
}

/** By its owner, on an operator's word, and nothing is left of it there. */
export function isGivenUp({ wanted, released }: VmRecord): boolean {
  return wanted === "undefined" && released !== null && released.to === null;
}
