/** Decides from libvirt's statistics whether a live migration is making progress. */
import { type MigrationProgress, startLimitMs } from "@quorate/contracts";

/** QEMU raises the throttle every second round, so after four rounds without improvement it has no means left. */
const STALL_ROUNDS = 4;
/**
 * A stall must also last this long, because short rounds take under a second and a guest's burst of writes may pass.
 */
const STALL_US = 20_000_000;
const IDLE_US = 60_000_000;
/** The target flushes the disks before the memory is sent, which takes minutes if its page cache is large. */
const DISKS_STALL_US = 600_000_000;
/** A round counts as smaller only by this factor, because the samples are a second apart and rounds vary by themselves. */
const SMALLER = 0.9;

export interface ProgressHistory {
  readonly latest: MigrationProgress | null;
  /** When a sample last showed that memory was being sent. */
  readonly activeAtUs: number;
  /** How long it may take until the first memory is sent, for which the target's QEMU must have started. */
  readonly startLimitUs: number;
  /** The first sample of the latest round. */
  readonly roundStart: MigrationProgress | null;
  readonly smallestRoundMib: number | null;
  /** What was left at the beginning of the last rounds, the latest first, and the least of all such values. */
  readonly remaindersMib: readonly number[];
  readonly leastRemainderMib: number | null;
  /** When a round was last smaller than all before it, the remainder fell, or the throttle rose. */
  readonly improved: { readonly atUs: number; readonly round: number };
  /** The least that the target has lacked of the disks, and how long they took. */
  readonly disks?: { readonly leastMib: number; readonly tookMs: number };
}

export function beginHistory(nowUs: number, memoryMib: number): ProgressHistory {
  return {
    latest: null,
    activeAtUs: nowUs,
    startLimitUs: startLimitMs(memoryMib) * 1000,
    roundStart: null,
    smallestRoundMib: null,
    remaindersMib: [],
    leastRemainderMib: null,
    improved: { atUs: nowUs, round: 1 },
  };
}

export function addSample(
  history: ProgressHistory,
  sample: MigrationProgress,
  nowUs: number,
): ProgressHistory {
  if (sample.round === 0) return addDiskSample(history, sample, nowUs);
  const { latest, roundStart, smallestRoundMib } = history;
  // Pages of zeros take almost no bytes, so only the remainder shows that they are being sent.
  const isActive = sample.sentMib !== latest?.sentMib || sample.remainingMib !== latest.remainingMib;
  const isNewRound = sample.round !== roundStart?.round;
  // The first round is left out: it is small if most pages are zeros, and does not reflect what the guest writes.
  const roundMib =
    roundStart === null || roundStart.round < 2 || sample.round <= roundStart.round
      ? null
      : (sample.sentMib - roundStart.sentMib) / (sample.round - roundStart.round);
  const isSmaller = roundMib !== null && (smallestRoundMib === null || roundMib < smallestRoundMib * SMALLER);
  const isThrottledMore = sample.throttlePercent > (latest?.throttlePercent ?? 0);
  const { isFalling, ...remainders } = isNewRound && sample.round > 1 ? noteRemainder(history, sample) : SAME;
  const isImproved = isSmaller || isThrottledMore || isFalling;
  return {
    ...history,
    ...remainders,
    latest: sample,
    activeAtUs: isActive ? nowUs : history.activeAtUs,
    roundStart: isNewRound ? sample : roundStart,
    smallestRoundMib: isSmaller ? roundMib : smallestRoundMib,
    improved: isImproved ? { atUs: nowUs, round: sample.round } : history.improved,
  };
}

/** Bytes on their way show no progress, because the guest may write as fast as they are sent. */
function addDiskSample(history: ProgressHistory, sample: MigrationProgress, nowUs: number): ProgressHistory {
  const [before, differingMib] = [history.disks?.leastMib ?? Infinity, sample.disks?.differingMib ?? 0];
  const disks = { leastMib: Math.min(before, differingMib), tookMs: sample.elapsedMs };
  return {
    ...history,
    latest: sample,
    disks,
    activeAtUs: differingMib < before ? nowUs : history.activeAtUs,
  };
}

const SAME = { isFalling: false };

/**
 * From QEMU 9.2 on, a new round is also counted every five seconds. All such rounds send the same amount, so only the
 * remainder shows that the migration gets on. After a burst of writes it falls from above its earlier low.
 */
function noteRemainder(history: ProgressHistory, { remainingMib, sentMib }: MigrationProgress) {
  const { latest, leastRemainderMib: least } = history;
  const [last = 0, beforeLast = 0] = history.remaindersMib;
  // A sample is late by up to one interval, so a smaller difference may be chance.
  const chanceMib = sentMib - (latest?.sentMib ?? 0);
  const isSteady = remainingMib < last && last < beforeLast && remainingMib + chanceMib < beforeLast;
  return {
    isFalling: isSteady || (least !== null && remainingMib < least),
    remaindersMib: [remainingMib, last],
    leastRemainderMib: Math.min(remainingMib, least ?? remainingMib),
  };
}

/** Returns when and why the migration is to be cancelled unless a later sample shows progress. */
export function stallOf(history: ProgressHistory): { atUs: number; why: string } {
  const { latest, activeAtUs, improved } = history;
  if (latest?.round === 0) {
    const why = `the copy of its disks came no closer to its end for ${DISKS_STALL_US / 60_000_000} min`;
    return { atUs: activeAtUs + DISKS_STALL_US, why };
  }
  const idleUs = latest === null ? history.startLimitUs : IDLE_US;
  if (latest === null || latest.round < improved.round + STALL_ROUNDS)
    return { atUs: activeAtUs + idleUs, why: `no memory was sent for ${idleUs / 1_000_000} s` };
  const { round, sentMib, elapsedMs, throttlePercent } = latest;
  const memoryMs = elapsedMs - (history.disks?.tookMs ?? 0);
  const sentMibPerS = Math.max(1, Math.round((1000 * sentMib) / Math.max(1, memoryMs)));
  const throttled = throttlePercent === 0 ? "" : `, even when it is slowed down by ${throttlePercent} %`;
  return {
    atUs: improved.atUs + STALL_US,
    why: `the guest changes its memory faster than ${sentMibPerS} MiB/s can copy it${throttled} (given up in round ${round})`,
  };
}
