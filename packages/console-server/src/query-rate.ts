import { QuorateError } from "@quorate/contracts";

const INTERVAL_MS = 50;
const BURST = 100;
const LONGEST_WAIT_MS = 30_000;

/**
 * Limits each caller's queries, because most of them are answered by the master's processes that also renew leases. A
 * query beyond the rate waits for its turn, so a script that sends many still works.
 */
export class QueryRate {
  /** When each caller's queries so far would have ended at the steady rate. Null stands for root without a login. */
  readonly #busyUntilMs = new Map<string | null, number>();

  /** Returns how long the query must wait. Throws QuorateError ALREADY_RUNNING if too many wait. */
  delayMs(caller: string | null, nowMs: number): number {
    for (const [each, untilMs] of this.#busyUntilMs) if (untilMs <= nowMs) this.#busyUntilMs.delete(each);
    const untilMs = (this.#busyUntilMs.get(caller) ?? nowMs) + INTERVAL_MS;
    const delayMs = Math.max(0, untilMs - nowMs - BURST * INTERVAL_MS);
    if (delayMs > LONGEST_WAIT_MS)
      throw new QuorateError(
        "ALREADY_RUNNING",
        `Too many queries of ${caller ?? "root"} are waiting.`,
        `Send at most ${1000 / INTERVAL_MS} a second.`,
      );
    this.#busyUntilMs.set(caller, untilMs);
    return delayMs;
  }
}
