import type { HeardMessage, PeersMessage } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** A voter state waits at most while this many heartbeats are read. */
export const BATCH_MAX = 16;

/**
 * Publishes membership's messages on the local bus, in order. The followers' heartbeats arrive in a burst, because all
 * answer their master's. So voter states that are read in one event loop iteration are published together at its end.
 * That takes one write, and wakes the nats-server and the evaluator once instead of for each.
 */
export class Outbox {
  readonly #bus: Pick<Bus, "publishLocal">;
  readonly #waiting: HeardMessage[] = [];

  constructor(bus: Pick<Bus, "publishLocal">) {
    this.#bus = bus;
  }

  heard(message: HeardMessage): void {
    const count = this.#waiting.push(message);
    if (count === BATCH_MAX) this.#flush();
    else if (count === 1) setImmediate(() => this.#flush());
  }

  /** A status must not overtake a voter state, because the evaluator counts a peer's silence up to its stamp. */
  peers(message: PeersMessage): void {
    this.#flush();
    this.#bus.publishLocal("peers", message);
  }

  #flush(): void {
    for (const message of this.#waiting.splice(0)) this.#bus.publishLocal("heard", message);
  }
}
