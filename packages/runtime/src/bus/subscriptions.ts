import type { Msg, NatsConnection, Subscription } from "nats";
import type { BusCounters } from "./counters.ts";

export interface BusSubscription {
  unsubscribe(): void;
}

interface SubjectEntry {
  readonly subject: string;
  readonly receivers: Set<(message: Msg) => void>;
  active: Subscription | undefined;
}

/**
 * The subjects that a process subscribes to. They can be added before there is a client. Receivers of one subject
 * share a subscription, so the server sends each message to this process only once.
 */
export class Subscriptions {
  readonly #entries = new Map<string, SubjectEntry>();
  readonly #counters: BusCounters;
  readonly #onRefused: (subject: string, error: Error) => void;
  #client: NatsConnection | undefined;

  constructor(counters: BusCounters, onRefused: (subject: string, error: Error) => void) {
    this.#counters = counters;
    this.#onRefused = onRefused;
  }

  /** Subscribes a new client to all subjects. */
  attach(client: NatsConnection): void {
    this.#client = client;
    for (const entry of this.#entries.values()) this.#activate(entry);
  }

  add(subject: string, receive: (message: Msg) => void): BusSubscription {
    const entry = this.#entries.get(subject) ?? { subject, receivers: new Set(), active: undefined };
    if (entry.receivers.size === 0) this.#activate(entry);
    this.#entries.set(subject, entry);
    entry.receivers.add(receive);
    return {
      unsubscribe: () => {
        if (!entry.receivers.delete(receive) || entry.receivers.size > 0) return;
        this.#entries.delete(subject);
        entry.active?.unsubscribe();
      },
    };
  }

  #activate(entry: SubjectEntry): void {
    if (this.#client === undefined || this.#client.isClosed()) return;
    entry.active = this.#client.subscribe(entry.subject, {
      callback: (error, message) => {
        if (error !== null) {
          this.#onRefused(entry.subject, error);
          return;
        }
        this.#counters.received += 1;
        try {
          for (const receive of entry.receivers) receive(message);
        } catch (thrown) {
          // An exception thrown from this callback would only break the client's read loop.
          crash(thrown);
        }
      },
    });
  }
}

/** Rethrows the error outside the client's promises and callbacks, so that it reaches the handler in `runService`. */
export function crash(error: unknown): void {
  setImmediate(() => {
    throw error;
  });
}
