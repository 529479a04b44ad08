// Randomised tests are repeatable: a run uses the same seeds as the last one, unless the environment asks for others.

/** The seed of fast-check and of the simulator's open-ended search. */
export const SEED = readSeed(process.env["QUORATE_TEST_SEED"]);

export function readSeed(text: string | undefined): number {
  if (text === undefined || text === "") return 1;
  if (!/^\d{1,9}$/.test(text))
    throw new Error(`QUORATE_TEST_SEED must be a number from 0 to 999999999, not "${text}"`);
  return Number(text);
}

/** How many seeds or rounds a series has: `long` if QUORATE_TEST_SERIES is "long", and otherwise `short`. */
export function seriesLength(lengths: { readonly short: number; readonly long: number }): number {
  return process.env["QUORATE_TEST_SERIES"] === "long" ? lengths.long : lengths.short;
}
