/** Chaos with virtual machines: the struck host has a guest, and what became of all guests is part of the sample. */
import { randomInt } from "node:crypto";
import type { VmBench } from "../bench/machine-bench.ts";
import type { GuestReport } from "../watch/guest-watch.ts";

/** One for each host. */
export const GUESTS = 3;

/** Waits until all guests serve, and moves one to this host if it has none. */
export async function giveGuest(machines: VmBench, host: number): Promise<void> {
  const { master, machines: all } = await machines.serving();
  if (all.some(({ node }) => node === host)) return;
  const guest = all[randomInt(all.length)];
  if (guest === undefined) return;
  await machines.move(master, guest.vm, host);
  await machines.serving();
}

/** Looks at the guests from now on; resolves when each has answered: what answers later is held against that run. */
export async function watchGuests(machines: VmBench, master: number) {
  const window = machines.watchers.observe();
  const answers = machines.watchers.guests.observe();
  if ((await machines.served(master)) === null) throw machines.stuck("the guests do not all answer");
  return {
    /** Waits until all guests serve again, as `leader` says too; the fault was over at `endedMs`. */
    finish: async (leader: number | null, endedMs: number): Promise<Record<string, number>> => {
      const served = leader === null ? null : await machines.served(leader);
      const backMs = Date.now() - endedMs;
      const reports = answers.report();
      answers.close();
      return {
        ...guestValues(reports),
        ...(served === null ? {} : { guests_back_ms: backMs }),
        guests_not_back: served === null ? 1 : 0,
        ...machines.judge(window),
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
