import { setTimeout as sleep } from "node:timers/promises";
import { connect, type NatsConnection } from "nats";
import type { Logger } from "../telemetry/logger.ts";
import type { BusCounters } from "./counters.ts";
import type { BusCredentials } from "./credentials.ts";

export interface ConnectionOptions {
  credentials: BusCredentials;
  /** The name under which this process appears in the server's monitoring. */
  name: string;
  logger: Logger;
  counters: BusCounters;
  /** Called for each new client, which has no subscriptions yet. A client keeps them when it reconnects. */
  onClient(client: NatsConnection): void;
}

/** With these values, a frozen server is detected after 6 to 9 s. */
const SILENCE_CHECK_INTERVAL_MS = 3000;
const MAX_SILENT_CHECKS = 2;
/** The longest delay that a timer supports. */
const NEVER_MS = 2 ** 31 - 1;

/** Keeps a NATS client connected to the local server, and knows whether that server answers. */
export class BusConnection {
  readonly #options: ConnectionOptions;
  readonly #listeners = new Set<(connected: boolean) => void>();
  readonly #barriers = new Set<(passed: boolean) => void>();
  #client: NatsConnection | undefined;
  #connected = false;
  #closed = false;
  #lostAtMs = performance.now();
  #connectedAtWallMs = 0;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    void this.#connectForever();
  }

  /** The client, but only while the server answers. At other times it would buffer messages and send them late. */
  get client(): NatsConnection | undefined {
    return this.#connected ? this.#client : undefined;
  }

  /** Calls `listener` on every change, and immediately if already connected. Returns a function that removes it. */
  onChange(listener: (connected: boolean) => void): () => void {
    this.#listeners.add(listener);
    if (this.#connected) listener(true);
    return () => void this.#listeners.delete(listener);
  }

  /** Makes a round trip to the server. Resolves to false as soon as the connection is lost. */
  barrier(): Promise<boolean> {
    const { client } = this;
    if (client === undefined) return Promise.resolve(false);
    return new Promise((resolve) => {
      this.#barriers.add(resolve);
      const end = (passed: boolean) => {
        this.#barriers.delete(resolve);
        resolve(passed);
      };
      client.flush().then(
        () => end(true),
        () => end(false),
      );
    });
  }

  /** Waits up to `limitMs` until the server has received everything sent so far, then disconnects permanently. */
  async close(limitMs: number): Promise<void> {
    this.#closed = true;
    const client = this.#client;
    if (client === undefined) return;
    const limit = setTimeout(() => this.#setConnected(false), limitMs);
    await this.barrier();
    clearTimeout(limit);
    this.#setConnected(false);
    await client.close();
  }

  async #connectForever(): Promise<void> {
    while (!this.#closed) {
      let client: NatsConnection;
      try {
        client = await this.#connect();
      } catch (error) {
        this.#options.logger.warn({ error: String(error) }, "the bus could not connect");
        await sleep(200);
        continue;
      }
      if (this.#closed) {
        await client.close();
        return;
      }
      this.#client = client;
      this.#options.onClient(client);
      this.#setConnected(true);
      const watch = this.#watchSilence(client);
      await this.#followStatus(client);
      clearInterval(watch);
      this.#client = undefined;
      this.#setConnected(false);
    }
  }

  #connect(): Promise<NatsConnection> {
    const { credentials, name } = this.#options;
    return connect({
      servers: credentials.url,
      user: credentials.user,
      pass: credentials.password,
      name,
      waitOnFirstConnect: true,
      maxReconnectAttempts: -1,
      reconnectDelayHandler: () => this.#reconnectDelayMs(),
      ignoreAuthErrorAbort: true,
      ignoreClusterUpdates: true,
      noRandomize: true,
      noAsyncTraces: true,
      // The resolver runs in the thread pool, which a hung disk can occupy.
      resolve: false,
      timeout: 2000,
      // The client would ping even while messages arrive, so #watchSilence does the pinging instead.
      pingInterval: NEVER_MS,
    });
  }

  /** Returns when the client is closed. */
  async #followStatus(client: NatsConnection): Promise<void> {
    for await (const status of client.status()) {
      switch (status.type) {
        // These come first. The disconnect follows only when the socket has drained, which a frozen server prevents.
        case "forceReconnect":
        case "staleConnection":
          this.#setConnected(false);
          break;
        case "disconnect":
          this.#setConnected(false);
          // The client spaces its attempts by the wall clock, and would wait until a clock that was set back has
          // caught up with its last attempt. A new client starts at once.
          if (Date.now() < this.#connectedAtWallMs) await client.close();
          break;
        case "reconnect":
          this.#options.counters.reconnects += 1;
          this.#setConnected(true);
          break;
        case "error":
          this.#options.logger.warn({ error: status.error.message }, "the NATS server refused something");
          break;
        default:
      }
    }
  }

  /**
   * Detects a frozen server (SIGSTOP), whose socket stays open. The server is pinged only when no messages arrive,
   * because a ping costs both processes a wake-up.
   */
  #watchSilence(client: NatsConnection): NodeJS.Timeout {
    const { counters } = this.#options;
    let received = counters.received;
    let silentChecks = 0;
    const check = () => {
      if (!this.#connected || received !== counters.received) silentChecks = 0;
      received = counters.received;
      silentChecks += 1;
      if (silentChecks > MAX_SILENT_CHECKS) client.reconnect().catch(() => undefined);
      else if (silentChecks > 1) void this.barrier().then(() => (silentChecks = 0));
    };
    // setImmediate runs the check after the socket has been read, in case it was this process that stalled.
    return setInterval(() => setImmediate(check), SILENCE_CHECK_INTERVAL_MS);
  }

  /** Retries quickly while the supervisor is probably restarting the server, and less often if it stays down. */
  #reconnectDelayMs(): number {
    return performance.now() - this.#lostAtMs < 3000 ? 20 : 100;
  }

  #setConnected(connected: boolean): void {
    if (this.#connected === connected) return;
    this.#connected = connected;
    if (connected) this.#connectedAtWallMs = Date.now();
    else this.#lostAtMs = performance.now();
    for (const end of this.#barriers) end(false);
    this.#barriers.clear();
    if (!this.#closed) {
      this.#options.logger.info(connected ? "connected to the local bus" : "the local bus is away");
    }
    for (const listener of this.#listeners) listener(connected);
  }
}
