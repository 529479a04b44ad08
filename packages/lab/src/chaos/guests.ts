/** Chaos runs with VMs. The victim host has a guest, and the sample records the effect on all guests. */
import { randomInt } from "node:crypto";
import type { VmBench } from "../bench/vm-bench.ts";
import type { GuestReport } from "../watch/guest-watch.ts";

/** One guest per host. */
export const GUESTS = 3;

/** Waits until all guests serve, and migrates one to this host if it has none. */
export async function ensureGuestOn(bench: VmBench, host: number): Promise<void> {
  const { master, vms: all } = await bench.serving();
  if (all.some(({ node }) => node === host)) return;
  const guest = all[randomInt(all.length)];
  if (guest === undefined) return;
  await bench.move(master, guest.vm, host);
  await bench.serving();
}

/**
 * Starts observing the guests. Resolves when each has answered, so that later answers can be compared with that run.
 */
export async function watchGuests(bench: VmBench, master: number) {
  const window = bench.watchers.observe();
  const answers = bench.watchers.guests.observe();
  if ((await bench.served(master)) === null) throw bench.error("the guests do not all answer");
  return {
    /** Waits until all guests answer again and `leader` reports them running. `endedMs` is when the fault ended. */
    finish: async (leader: number | null, endedMs: number): Promise<Record<string, number>> => {
      const served = leader === null ? null : await bench.served(leader);
      const backMs = Date.now() - endedMs;
      const reports = answers.report();
      answers.close();
      return {
        ...guestValues(reports),
        ...(served === null ? {} : { guests_back_ms: backMs }),
        guests_not_back: served === null ? 1 : 0,
        ...bench.countViolations(window),
      };
    },
  };
}

export function guestValues(reports: readonly GuestReport[]): Record<string, number> {
  return {
    guest_silence_ms: Math.max(0, ...reports.map(({ silence }) => silence.longestMs)),
    guest_restarts: reports.reduce((sum, { runs }) => sum + Math.max(0, runs.length - 1), 0),
  };
}
