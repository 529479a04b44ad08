import { waitUntil } from "../processes.ts";
import { isRunningEvent, isStoppedEvent, type LibvirtEvent } from "../watch/libvirt-watch.ts";

/** When each of some guests on one host came to stand still, from now on. */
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
    // What stood still for its storage and went on has not been paused by anybody.
    if (isRunningEvent(event)) this.#stoppedMs.delete(event.guest);
    if (isStoppedEvent(event) && !this.#stoppedMs.has(event.guest))
      this.#stoppedMs.set(event.guest, event.atMs);
  }

  /** When the last one stood still; null when that took longer than `limitMs`. */
  async last(limitMs: number): Promise<number | null> {
    const areAll = await waitUntil(() => this.#stoppedMs.size === this.#guests.length, limitMs);
    return areAll ? Math.max(...this.#stoppedMs.values()) : null;
  }
}
