/** All watchers of a lab's guests, started and stopped together. */
import { QuorateError } from "@quorate/contracts";
import { type GuestAnswer, GuestWatch, type GuestWatchOptions } from "../watch/guest-watch.ts";
import type { Lab } from "../lab.ts";
import { StorageWatch } from "../watch/storage-watch.ts";
import { DecisionLog } from "../watch/decision-log.ts";
import { type DoubleStart, doubleStarts } from "./double-starts.ts";
import { LibvirtWatch } from "../watch/libvirt-watch.ts";
import { Relocation } from "./relocation.ts";

export type VmWindow = {
  verdict: () => { doubleStarts: DoubleStart[]; lostWrites: number };
  close: () => void;
};

export class VmWatchers {
  readonly guests: GuestWatch;
  readonly storage: StorageWatch;
  readonly decisions: DecisionLog;
  readonly libvirt: LibvirtWatch;
  /** The run that answered last, by guest. */
  readonly #runs = new Map<string, string>();

  private constructor(lab: Lab, guests: GuestWatch, storage: StorageWatch) {
    this.guests = guests;
    this.storage = storage;
    this.decisions = new DecisionLog(lab);
    this.libvirt = new LibvirtWatch(lab);
    guests.listen(({ guest, run }) => this.#runs.set(guest, run));
  }

  static async start(lab: Lab, asking: Partial<GuestWatchOptions> = {}): Promise<VmWatchers> {
    const guests = await GuestWatch.start(lab, asking);
    try {
      return new VmWatchers(lab, guests, await StorageWatch.start(lab));
    } catch (error) {
      await guests.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    this.decisions.stop();
    this.libvirt.stop();
    await Promise.all([this.guests.stop(), this.storage.stop()]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Follows the relocation of these guests from a host that is about to fail. */
  relocation(oldHost: number, guests: readonly string[], onAnswer?: (answer: GuestAnswer) => void) {
    const runs = new Map(guests.map((guest) => [guest, this.#runs.get(guest) ?? ""]));
    const relocation = new Relocation(oldHost, runs, onAnswer);
    const ends = [
      this.decisions.listen((decision) => relocation.decided(decision)),
      this.libvirt.listen((event) => relocation.happened(event)),
      this.guests.listen((answer) => relocation.answered(answer)),
    ];
    return { relocation, end: () => ends.forEach((end) => end()) };
  }

  /** Opens a window that detects double starts and lost writes from now on. */
  observe(): VmWindow {
    return observeVms(this);
  }

  /** Throws if a watcher has exited, because the absence of violations then proves nothing. */
  check(): void {
    checkWatches(this);
  }
}

type Watches = Pick<VmWatchers, "guests" | "storage">;

/** Like `VmWatchers.observe`, for test beds that have only the two watchers that work from the network. */
export function observeVms(watches: Watches): VmWindow {
  const answers = watches.guests.observe();
  const traffic = watches.storage.observe();
  return {
    verdict: () => {
      checkWatches(watches);
      const disks = watches.guests.verify();
      return {
        doubleStarts: doubleStarts(answers.report(), disks, traffic.report()),
        lostWrites: disks.reduce((sum, { lost }) => sum + lost.length, 0),
      };
    },
    close: () => {
      answers.close();
      traffic.close();
    },
  };
}

function checkWatches({ guests, storage }: Watches): void {
  const failure = guests.failure ?? storage.failure;
  if (failure !== null) throw new QuorateError("TOOL_FAILED", failure, "Start it again.");
}
