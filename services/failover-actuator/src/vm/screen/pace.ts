const BYTES_PER_MS = 4000;
/** A small message takes CPU time too. This allows 500 a second. */
const LEAST_BYTES = 8000;

/** Spaces the messages of all screens of a host, because they share its thread and its routes with the cluster's work. */
export class Pace {
  #freeAtMs = 0;

  /** Books a message, and returns how many milliseconds it must wait. */
  book(bytes: number, nowMs: number): number {
    const atMs = Math.max(nowMs, this.#freeAtMs);
    this.#freeAtMs = atMs + Math.max(bytes, LEAST_BYTES) / BYTES_PER_MS;
    return atMs - nowMs;
  }
}
