/**
 * Decides which samples of `bench:failover` and `chaos` are set aside because the computer itself stalled.
 *
 * Such a sample says nothing about the product. It is stored and marked, and another is taken in its place. Only the
 * stall detector's own lateness counts, which the product cannot cause. Safety violations are counted in every sample.
 * A series with more than half of its samples set aside is reported as not measured.
 */
import type { TallyReport } from "../watch/tally.ts";
import type { Sample } from "./results.ts";

type Measured = Pick<Sample, "values">;

/** The shortest stall that sets a sample aside: a tenth of a token, the interval between lease renewals. */
const BOUND_TOKENS = 0.1;

/**
 * The longest stall in the window. The value is missing where real-time scheduling is not allowed, and then no sample
 * is set aside.
 */
const STALL_VALUE = "stalled_ms";

/** A stall excuses none of these. They are counted in every sample, and a sample that has one is never set aside. */
export const ALWAYS_COUNTED: readonly string[] = [
  ...["dual_ms", "stale_answers", "unconverged"],
  ...["replay_differences", "crashes", "double_starts", "lost_writes", "late_writes"],
];

/** Returns the observer's own lateness and, if known, the computer's longest stall. */
export function latenessOf({ latenessMs, stalledMs }: TallyReport): Record<string, number> {
  return { lateness_ms: latenessMs, ...(stalledMs === null ? {} : { [STALL_VALUE]: stalledMs }) };
}

/**
 * True if the computer stalled for at least a tenth of a token during the sample and no `ALWAYS_COUNTED` violation
 * occurred.
 */
export function isSetAside(sample: Measured, tokenMs: number): boolean {
  const { values } = sample;
  if ((values[STALL_VALUE] ?? 0) < tokenMs * BOUND_TOKENS) return false;
  return ALWAYS_COUNTED.every((name) => (values[name] ?? 0) === 0);
}

export type SplitSamples<One> = {
  counted: One[];
  aside: One[];
  /** False if more than half of the samples were set aside, which leaves too few to trust. */
  isMeasured: boolean;
};

export function splitSamples<One extends Measured>(
  samples: readonly One[],
  tokenMs: number,
): SplitSamples<One> {
  const counted = samples.filter((sample) => !isSetAside(sample, tokenMs));
  const aside = samples.filter((sample) => isSetAside(sample, tokenMs));
  return { counted, aside, isMeasured: aside.length * 2 <= samples.length };
}

/** True while fewer than `wanted` samples count, up to a limit of twice that many attempts. */
export function needsMoreSamples(samples: readonly Measured[], wanted: number, tokenMs: number): boolean {
  return splitSamples(samples, tokenMs).counted.length < wanted && samples.length < 2 * wanted;
}

/** Describes the stall for which a sample is set aside. Returns an empty string if the sample counts. */
export function stallText(sample: Measured, tokenMs: number): string {
  if (!isSetAside(sample, tokenMs)) return "";
  return `computer stalled ${Math.round(sample.values[STALL_VALUE] ?? 0)} ms`;
}
