import { waitUntil } from "../processes.ts";
import { isRunningEvent, isStoppedEvent, type LibvirtEvent } from "../watch/libvirt-watch.ts";

/** Records when each of the given guests on one host stops running. */
export class Pauses {
  readonly #host: number;
  readonly #guests: readonly string[];
  readonly #stoppedMs = new Map<string, number>();

  constructor(host: number, guests: readonly string[]) {
    this.#host = host;
    this.#guests = guests;
  }

  take(event: LibvirtEvent): void {
    if (event.host !== this.#host || !this.#guests.includes(event.guest)) return;
    // A guest that paused on a storage error and then resumed does not count as paused.
    if (isRunningEvent(event)) this.#stoppedMs.delete(event.guest);
    if (isStoppedEvent(event) && !this.#stoppedMs.has(event.guest))
      this.#stoppedMs.set(event.guest, event.atMs);
  }

  /** Returns the time at which the last guest stopped, or null if not all stop within `limitMs`. */
  async last(limitMs: number): Promise<number | null> {
    const areAll = await waitUntil(() => this.#stoppedMs.size === this.#guests.length, limitMs);
    return areAll ? Math.max(...this.#stoppedMs.values()) : null;
  }
}
