const MINUTE_MS = 60_000;

/** An opening message waits this long for what else the same fault causes. */
export const GATHER_MS = 5000;
/** It waits up to this long for the VMs to run again, so that it can say where. */
export const GATHER_LIMIT_MS = 30_000;
/** The usual time for which a problem must last. Starts, restarts and handovers take less. */
export const GRACE_MS = MINUTE_MS;

/** After so many incidents within the window, all new ones of `FLOOD_GATHER_MS` are told in one message. */
export const FLOOD_COUNT = 10;
export const FLOOD_WINDOW_MS = 30 * MINUTE_MS;
export const FLOOD_GATHER_MS = 5 * MINUTE_MS;

/** Incidents of this age make the next one with the same cause stay open for longer. */
export const HISTORY_MS = 120 * MINUTE_MS;
/** How long a host offers an event. */
export const EVENT_MS = 10 * MINUTE_MS;
/** How many closed incidents are kept. Their ids tell a host that was away that they are over. */
export const CLOSED_LIMIT = 100;

export const ANNOUNCE_MS = 5000;
export const SILENT_MS = 20_000;
/** How long a new sender waits for hosts that may know incidents which it lacks. */
export const CATCH_UP_MS = 15_000;
export const EXPLAIN_LIMIT_MS = 8000;

/** 15 s for a first incident, then 1, 4, 16 and 30 minutes, so that flapping ends in one long incident. */
export function holdMs(earlier: number): number {
  return Math.min(15_000 * 4 ** earlier, 30 * MINUTE_MS);
}

/** Slack takes one message per second. */
export const SEND_PAUSE_MS = 1000;

export function retryMs(failures: number, retryAfterMs = 0): number {
  return Math.max(Math.min(1000 * 2 ** failures, 2 * MINUTE_MS), Math.min(retryAfterMs, 60 * MINUTE_MS));
}
