/** Estimates how long a resync or a comparison still takes, from its recent rate. */

/** A guest's load changes the rate, so older samples say little. */
const WINDOW_MS = 60_000;
const LEAST_WINDOW_MS = 3000;
const SAMPLE_EVERY_MS = 1000;

export interface Sample {
  readonly atMs: number;
  readonly missingBytes: number;
}

/** More to do than before means that it has begun anew. */
export function withSample(samples: readonly Sample[], next: Sample): readonly Sample[] {
  const last = samples.at(-1);
  if (last === undefined || next.missingBytes > last.missingBytes) return [next];
  if (next.atMs - last.atMs < SAMPLE_EVERY_MS) return samples;
  return [...samples.filter((each) => each === last || next.atMs - each.atMs <= WINDOW_MS), next];
}

/** In whole seconds. It is unknown at first, and while nothing moves. */
export function remainingMsOf(samples: readonly Sample[]): number | undefined {
  const [first, last] = [samples[0], samples.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  const [tookMs, doneBytes] = [last.atMs - first.atMs, first.missingBytes - last.missingBytes];
  if (tookMs < LEAST_WINDOW_MS || doneBytes <= 0 || last.missingBytes === 0) return undefined;
  return Math.ceil((last.missingBytes * tookMs) / doneBytes / 1000) * 1000;
}
