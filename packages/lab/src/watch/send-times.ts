/**
 * Finds out when a host's TCP sent a segment that reached the switch late.
 *
 * While a link is down, the kernel queues outgoing packets behind its ARP requests, for up to three seconds. They have
 * passed the gate by then, and leave when the link returns. Such a segment shows that the host held the address when it
 * was sent, not when it arrived. One that TCP sends after the lease has ended carries a later timestamp, and counts.
 */
import type { Frame } from "./frames.ts";

/** TCP's clock has a resolution of 1 ms. A shorter delay than this is ignored, so that overlaps stay exact. */
const QUEUED_MS = 100;

export class SendTimes {
  /** The SYN-ACK of each connection, because each may have its own offset of the clock. A reused port replaces it. */
  readonly #opened = new Map<string, { atMs: number; clockMs: number }>();

  /** Returns when a queued segment was sent, and the arrival of any other frame. Call it for each frame. */
  sentAtMs({ atMs, port, kind, vip, to, segment }: Frame): number {
    if (segment === undefined) return atMs;
    const connection = `${port} ${vip} ${to} ${segment.toPort}`;
    if (kind === "tcp-open") this.#opened.set(connection, { atMs, clockMs: segment.clockMs });
    const opened = this.#opened.get(connection);
    if (opened === undefined) return atMs;
    // The clock wraps at 32 bits.
    const sentAtMs = opened.atMs + ((segment.clockMs - opened.clockMs) >>> 0);
    return atMs - sentAtMs >= QUEUED_MS ? sentAtMs : atMs;
  }
}
