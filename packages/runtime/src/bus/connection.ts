import { setTimeout as sleep } from "node:timers/promises";
import { connect, type NatsConnection } from "nats";
import type { Logger } from "../telemetry/logger.ts";
import type { BusCounters } from "./counters.ts";
import type { BusCredentials } from "./credentials.ts";
import { checkServer } from "./server-check.ts";

export interface ConnectionOptions {
  /** Called for each attempt to connect. It may throw. */
  credentials(): BusCredentials;
  /** The name under which this process appears in the server's monitoring. */
  name: string;
  logger: Pick<Logger, "info" | "warn">;
  counters: BusCounters;
  /** Called for each new client, which has no subscriptions yet. */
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

  /**
   * Each connection has a client of its own. The client's own reconnection is not used: it spaces its attempts by the
   * wall clock, which may be set back, and it first sends a frozen server whatever was queued for it.
   */
  async #connectForever(): Promise<void> {
    for (let isFirst = true; ; isFirst = false) {
      const client = await this.#nextClient();
      if (client === undefined) return;
      if (!isFirst) this.#options.counters.reconnects += 1;
      this.#client = client;
      this.#options.onClient(client);
      this.#setConnected(true);
      const watch = this.#watchSilence(client);
      void this.#followStatus(client);
      await client.closed();
      clearInterval(watch);
      this.#client = undefined;
      this.#setConnected(false);
    }
  }

  /** Tries until the server accepts a connection. Returns undefined if the bus is closed first. */
  async #nextClient(): Promise<NatsConnection | undefined> {
    let lastError = "";
    while (!this.#closed) {
      try {
        const client = await this.#connect();
        if (!this.#closed) return client;
        await client.close();
      } catch (error) {
        if (String(error) !== lastError) {
          lastError = String(error);
          this.#options.logger.info({ error: lastError }, "waiting for the local bus");
        }
        await sleep(this.#reconnectDelayMs());
      }
    }
    return undefined;
  }

  async #connect(): Promise<NatsConnection> {
    const credentials = this.#options.credentials();
    const confirmServer = await checkServer(credentials);
    return connect({
      servers: credentials.url,
      authenticator: () => {
        confirmServer();
        return { user: credentials.user, pass: credentials.password };
      },
      name: this.#options.name,
      reconnect: false,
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

  async #followStatus(client: NatsConnection): Promise<void> {
    for await (const status of client.status()) {
      if (status.type === "disconnect" || status.type === "staleConnection") this.#drop(client);
      else if (status.type === "error") {
        this.#options.logger.warn({ error: status.error.message }, "the NATS server refused something");
      }
    }
  }

  /** Gives up on a connection, and discards the messages that are queued for it. */
  #drop(client: NatsConnection): void {
    if (client === this.#client) this.#setConnected(false);
    client.close().catch(() => undefined);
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
      if (silentChecks > MAX_SILENT_CHECKS) this.#drop(client);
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
    if (!connected) this.#lostAtMs = performance.now();
    for (const end of this.#barriers) end(false);
    this.#barriers.clear();
    if (!this.#closed) {
      this.#options.logger.info(connected ? "connected to the local bus" : "the local bus is away");
    }
    for (const listener of this.#listeners) listener(connected);
  }
}
