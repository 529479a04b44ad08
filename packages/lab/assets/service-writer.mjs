// Writes numbers to the lab's managed service, one at a time, and prints each that was acknowledged.
// Usage: node service-writer.mjs URL
import { setTimeout as delay } from "node:timers/promises";

const EVERY_MS = 100;
/** About an hour. */
const WRITES = 36_000;

for (let number = 1; number <= WRITES; number += 1) {
  const request = { method: "PUT", signal: AbortSignal.timeout(1000) };
  const answer = await fetch(`${process.argv[2]}/${number}`, request).catch(() => null);
  if (answer?.ok) console.log(number);
  await delay(EVERY_MS);
}
