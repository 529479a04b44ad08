/** Finds the longest outage that a guest does not notice. */

const STEP_MS = 1000;
/** No VM's gates outlast this. */
const LONGEST_MS = 32_000;

/** Goes up or down from `startMs` in steps of a second, until the answer changes. A good start needs two tries. */
export async function longestUnnoticed(
  startMs: number,
  isNoticed: (outageMs: number) => Promise<boolean>,
): Promise<number> {
  let ms = Math.max(STEP_MS, startMs);
  if (await isNoticed(ms)) {
    do ms -= STEP_MS;
    while (ms > 0 && (await isNoticed(ms)));
    return ms;
  }
  while (ms < LONGEST_MS && !(await isNoticed(ms + STEP_MS))) ms += STEP_MS;
  return ms;
}
