/**
 * Looks at the guests from outside: asks them for their next numbers over HTTP from the client host, 50 times a second in
 * all, and holds what was answered against the disks in the storage host. A restart is a new run; a double start is two runs that
 * answer at once, or that wrote in turns; a lost write is a number that was answered and is not on the disk.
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
  /** Between two questions to a guest. Unless told 20 ms for each guest: an answer costs 5 ms of a core. */
  intervalMs: number;
};

const INTERVAL_PER_GUEST_MS = 20;
/** After which a question is given up and put anew. */
const PATIENCE_MS = 200;

const BodySchema = z.object({
  name: z.string(),
  run: z.string().min(1),
  number: z.int().min(1).optional(),
});

export type GuestObservation = {
  /** One for each guest, until the newest tick of the asking; at most 100 ms behind. */
  report: () => GuestReport[];
  close: () => void;
};

export class GuestWatch extends Watch<GuestAnswer> {
  readonly guests: readonly Guest[];
  readonly #lab: ObservedNetwork;
  readonly #windows = new Set<ReadonlyMap<string, GuestTally>>();
  /** By guest: every number that was answered, and whose it was. Two runs may have answered one number. */
  readonly #acknowledged = new Map<string, [number, string][]>();
  #newestMs = Date.now();

  private constructor(lab: ObservedNetwork) {
    super();
    this.#lab = lab;
    this.guests = guestsOf(lab.record().guests);
    for (const { name } of this.guests) this.#acknowledged.set(name, []);
  }

  /** Starts asking; resolves when the asking runs. */
  static async start(lab: ObservedNetwork, options: Partial<GuestWatchOptions> = {}): Promise<GuestWatch> {
    const watch = new GuestWatch(lab);
    const { intervalMs = INTERVAL_PER_GUEST_MS * watch.guests.length } = options;
    const places = watch.guests.map(({ name, address }) => `${name}=${address}`);
    const probe = await startProbe(
      lab,
      lab.clientPid(),
      "probe-guests",
      [intervalMs, PATIENCE_MS, ...places],
      {
        onTick: ({ atMs }) => (watch.#newestMs = Math.max(watch.#newestMs, atMs)),
        onLine: (line) => watch.#take(line),
      },
    );
    watch.keep(probe);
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

  /** Holds every number that was answered since the start against the disks, as they are now in the storage host. */
  verify(): DiskVerdict[] {
    return this.guests.map((guest) => {
      const disk = parseGuestDisk(readFileSync(diskPath(this.#lab.record(), guest)));
      return evaluateDisk(guest.name, disk, this.#acknowledged.get(guest.name) ?? []);
    });
  }

  #take(line: string): void {
    const [, sentMs, cameMs, status, name = "", ...body] = line.split(" ");
    const { run, number } = BodySchema.parse(JSON.parse(body.join(" ")));
    if (status !== "200" || number === undefined) {
      for (const tallies of this.#windows) tallies.get(name)?.refused();
      return;
    }
    const answer = { guest: name, run, number, sentMs: Number(sentMs), atMs: Number(cameMs) };
    this.#newestMs = Math.max(this.#newestMs, answer.atMs);
    this.#acknowledged.get(name)?.push([number, run]);
    for (const tallies of this.#windows) tallies.get(name)?.take(answer);
    this.tell(answer);
  }
}
