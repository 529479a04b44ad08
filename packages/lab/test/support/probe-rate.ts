import type { GuestWatchOptions } from "../../src/index.ts";

/** A low probe rate for tests that check only that guests are alive, because each answer costs 5 ms of CPU time. */
export const LOW_PROBE_RATE: Partial<GuestWatchOptions> = { intervalMs: 200 };
