/** Decides from libvirt's statistics whether a live migration is making progress. */
import type { MigrationProgress } from "@quorate/contracts";

/** QEMU raises the throttle every second round, so after four rounds without improvement it has no means left. */
const STALL_ROUNDS = 4;
/**
 * A stall must also last this long, because short rounds take under a second and a guest's burst of writes may pass.
 */
const STALL_US = 20_000_000;
const IDLE_US = 60_000_000;
/** A round counts as smaller only by this factor, because the samples are a second apart and rounds vary by themselves. */
const SMALLER = 0.9;

export interface ProgressHistory {
  readonly latest: MigrationProgress | null;
  /** When a sample last showed that memory was being sent. */
  readonly activeAtUs: number;
  /** The first sample of the latest round. */
  readonly roundStart: MigrationProgress | null;
  readonly smallestRoundMib: number | null;
  /** When a round was last smaller than all before it, or the throttle rose. */
  readonly improved: { readonly atUs: number; readonly round: number };
}

export function beginHistory(nowUs: number): ProgressHistory {
  const improved = { atUs: nowUs, round: 1 };
  return { latest: null, activeAtUs: nowUs, roundStart: null, smallestRoundMib: null, improved };
}

export function addSample(
  history: ProgressHistory,
  sample: MigrationProgress,
  nowUs: number,
): ProgressHistory {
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
  return {
    latest: sample,
    activeAtUs: isActive ? nowUs : history.activeAtUs,
    roundStart: isNewRound ? sample : roundStart,
    smallestRoundMib: isSmaller ? roundMib : smallestRoundMib,
    improved: isSmaller || isThrottledMore ? { atUs: nowUs, round: sample.round } : history.improved,
  };
}

/** Returns when and why the migration is to be cancelled unless a later sample shows progress. */
export function stallOf({ latest, activeAtUs, improved }: ProgressHistory): { atUs: number; why: string } {
  if (latest === null || latest.round < improved.round + STALL_ROUNDS)
    return { atUs: activeAtUs + IDLE_US, why: `no memory was sent for ${IDLE_US / 1_000_000} s` };
  const { round, sentMib, elapsedMs, throttlePercent } = latest;
  const sentMibPerS = Math.max(1, Math.round((1000 * sentMib) / Math.max(1, elapsedMs)));
  const throttled = throttlePercent === 0 ? "" : `, even when it is slowed down by ${throttlePercent} %`;
  return {
    atUs: improved.atUs + STALL_US,
    why: `the guest changes its memory faster than ${sentMibPerS} MiB/s can copy it${throttled} (given up in round ${round})`,
  };
}
