/**
 * Observes the guests from outside. The client requests each guest's next number over HTTP, 50 times a second in total,
 * and the answers are checked against the disks on the storage host.
 *
 * A run is one boot of a guest, so a restart shows as a new run. A double start is two runs that answer at once or
 * interleave their writes. A lost write is an acknowledged number that is not on the disk.
 */
import { readFileSync } from "node:fs";
import { z } from "zod";
import { type DiskVerdict, evaluateDisk, parseGuestDisk } from "../guest/disk.ts";
import { type Guest, guestsOf } from "../guest/guests.ts";
import { diskPath } from "../guest/storage-host.ts";
import { type GuestAnswer, type GuestReport, GuestTally } from "./guest-tally.ts";
import type { ObservedNetwork } from "./observed-network.ts";
import { startProbe } from "./probe.ts";
import { Watch } from "./watch.ts";

export type { GuestAnswer, GuestReport } from "./guest-tally.ts";

export type GuestWatchOptions = {
  /**
   * The interval between requests to one guest. The default is 20 ms times the number of guests, because an answer
   * costs 5 ms of CPU time.
   */
  intervalMs: number;
  /** The time after which a request is abandoned and sent again. A guest that is always slower counts as silent. */
  timeoutMs: number;
};

const INTERVAL_PER_GUEST_MS = 20;
const REQUEST_TIMEOUT_MS = 200;

const BodySchema = z.object({
  name: z.string(),
  run: z.string().min(1),
  number: z.int().min(1).optional(),
});

export type GuestObservation = {
  /** Returns one report per guest, up to the probe's latest tick, which is at most 100 ms old. */
  report: () => GuestReport[];
  close: () => void;
};

export class GuestWatch extends Watch<GuestAnswer> {
  readonly guests: readonly Guest[];
  readonly #lab: ObservedNetwork;
  readonly #windows = new Set<ReadonlyMap<string, GuestTally>>();
  /** Every acknowledged number with its run, by guest. Two runs may have acknowledged the same number. */
  readonly #acknowledged = new Map<string, [number, string][]>();
  #newestMs = Date.now();

  private constructor(lab: ObservedNetwork) {
    super();
    this.#lab = lab;
    this.guests = guestsOf(lab.record().guests);
    for (const { name } of this.guests) this.#acknowledged.set(name, []);
  }

  /** Starts the probe, and resolves when it runs. */
  static async start(lab: ObservedNetwork, options: Partial<GuestWatchOptions> = {}): Promise<GuestWatch> {
    const watch = new GuestWatch(lab);
    const { intervalMs = INTERVAL_PER_GUEST_MS * watch.guests.length, timeoutMs = REQUEST_TIMEOUT_MS } =
      options;
    const targets = watch.guests.map(({ name, address }) => `${name}=${address}`);
    const probe = await startProbe(
      lab,
      lab.clientPid(),
      "probe-guests",
      [intervalMs, timeoutMs, ...targets],
      {
        onTick: ({ atMs }) => (watch.#newestMs = Math.max(watch.#newestMs, atMs)),
        onLine: (line) => watch.#take(line),
      },
    );
    watch.track(probe);
    return watch;
  }

  /** Opens a window of time that begins now. Several may be open. */
  observe(): GuestObservation {
    const fromMs = Date.now();
    const tallies = new Map(this.guests.map(({ name }) => [name, new GuestTally(name, fromMs)]));
    this.#windows.add(tallies);
    return {
      report: () => [...tallies.values()].map((tally) => tally.report(Math.max(fromMs, this.#newestMs))),
      close: () => this.#windows.delete(tallies),
    };
  }

  /** Checks every number acknowledged since the start against the current contents of the disks. */
  verify(): DiskVerdict[] {
    return this.guests.map((guest) => {
      const disk = parseGuestDisk(readFileSync(diskPath(this.#lab.record(), guest)));
      return evaluateDisk(guest.name, disk, this.#acknowledged.get(guest.name) ?? []);
    });
  }

  #take(line: string): void {
    const [, sentMs, receivedMs, status, name = "", ...body] = line.split(" ");
    const { run, number } = BodySchema.parse(JSON.parse(body.join(" ")));
    if (status !== "200" || number === undefined) {
      for (const tallies of this.#windows) tallies.get(name)?.refused();
      return;
    }
    const answer = { guest: name, run, number, sentMs: Number(sentMs), atMs: Number(receivedMs) };
    this.#newestMs = Math.max(this.#newestMs, answer.atMs);
    this.#acknowledged.get(name)?.push([number, run]);
    for (const tallies of this.#windows) tallies.get(name)?.take(answer);
    this.emit(answer);
  }
}
