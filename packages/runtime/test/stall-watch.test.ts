import { expect, test } from "vitest";
import { type Reading, StallWatch } from "../src/process/stall-watch.ts";

const SECOND_US = 1_000_000;

/** Lets a stall of ten seconds pass, and returns its reported cause. The shares say how the process spent each second. */
function causeOf(shares: { ran: number; waited: number }, { readsMeanwhile = false } = {}): string[] {
  // These instants are long ago on the real clock, so `refreshBaseline` always takes a reading.
  let reading: Reading = { atUs: -100 * SECOND_US, ranUs: 0, waitedUs: 0 };
  const codes: string[] = [];
  const watch = new StallWatch(
    ({ code }) => void codes.push(code),
    undefined,
    () => reading,
  );
  for (let second = 0; second < 10; second += 1) {
    reading = {
      atUs: reading.atUs + SECOND_US,
      ranUs: reading.ranUs + shares.ran * SECOND_US,
      waitedUs: reading.waitedUs + shares.waited * SECOND_US,
    };
    if (readsMeanwhile) watch.refreshBaseline();
  }
  watch.stalled(10 * SECOND_US);
  return codes;
}

test.each([
  [{ ran: 0.1, waited: 0.9 }, "PROCESS_STARVED"],
  [{ ran: 0.4, waited: 0.45 }, "PROCESS_STARVED"],
  [{ ran: 0.45, waited: 0.2 }, "PROCESS_BUSY"],
  [{ ran: 0.01, waited: 0.01 }, "PROCESS_FROZEN"],
])("a stall with the shares %j is %s, also if the process took readings meanwhile", (shares, code) => {
  expect(causeOf(shares)).toEqual([code]);
  expect(causeOf(shares, { readsMeanwhile: true })).toEqual([code]);
});
