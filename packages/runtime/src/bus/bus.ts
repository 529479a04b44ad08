import {
  compiled,
  localSubject,
  type LocalTopic,
  type NodeId,
  QuorateError,
  requestSubject,
  type ServiceName,
} from "@quorate/contracts";
import type { Msg, NatsConnection, Subscription } from "nats";
import type { z } from "zod";
import {
  type Answer,
  type FailureBody,
  schemasOf,
  parseJson,
  type RequestBody,
  requestFailure,
  type Verb,
} from "./requests.ts";
import { LOCAL_SCHEMAS, type LocalMessage } from "./local-topics.ts";
import { type Logger, RateLimit } from "../telemetry/logger.ts";
import { connectOverLoopback } from "./loopback-transport.ts";
import type { Metrics } from "../telemetry/metrics.ts";
import { RepeatedMessages } from "./repeated-messages.ts";
import type { BusCredentials } from "./credentials.ts";

export interface BusOptions {
  credentials: BusCredentials;
  clusterName: string;
  nodeId: NodeId;
  /** The name under which this process appears in the server's monitoring. */
  name: string;
  logger: Logger;
  metrics?: Metrics;
}

export interface BusSubscription {
  unsubscribe(): void;
}

export interface BusCounters {
  sent: number;
  received: number;
  /** Messages that were not sent because the server was unreachable. */
  droppedAway: number;
  /** Incoming or outgoing messages that were dropped as invalid. */
  invalid: number;
  /** Always 0, because the cores check a message's age themselves. It remains because the first release exported it. */
  stale: number;
  reconnects: number;
}

interface SubjectEntry {
  readonly subject: string;
  readonly receivers: Set<(message: Msg) => void>;
  active: Subscription | undefined;
}

/** Larger messages are counted and dropped unparsed. The server has the same limit. */
const MESSAGE_LIMIT_BYTES = 8 * 1024 * 1024;

/** With these values, a frozen server is detected after 6 to 9 s. */
const SILENCE_CHECK_INTERVAL_MS = 3000;
const MAX_SILENT_CHECKS = 2;
/** The longest delay that a timer supports. */
const NEVER_MS = 2 ** 31 - 1;

/**
 * The node's message bus. It connects only to the local nats-server and reconnects forever. Publishing never throws or
 * blocks while the server is down: the message is DROPPED, not buffered. Local messages carry the sender's current
 * state and are repeated, and a stale grant that arrives late is worse than none.
 */
export class Bus {
  readonly clusterName: string;
  readonly nodeId: NodeId;
  readonly #options: BusOptions;
  readonly #localSubjects = new Map<LocalTopic, string>();
  readonly #entries = new Map<string, SubjectEntry>();
  readonly #listeners = new Set<(connected: boolean) => void>();
  readonly #warningLimit = new RateLimit(5000);
  readonly #counters: BusCounters = {
    sent: 0,
    received: 0,
    droppedAway: 0,
    invalid: 0,
    stale: 0,
    reconnects: 0,
  };
  #newestLocal: { received: Msg; message: { stampUs: number } | undefined } | undefined;
  #connection: NatsConnection | undefined;
  #connected = false;
  #closed = false;
  #lostAtMs = performance.now();

  constructor(options: BusOptions) {
    this.#options = options;
    this.clusterName = options.clusterName;
    this.nodeId = options.nodeId;
    this.#exportMetrics(options.metrics);
    void this.#connectForever();
  }

  /** Whether the local server is believed to be reachable. */
  get connected(): boolean {
    return this.#connected;
  }

  /** Message counts since the process started. */
  get counters(): Readonly<BusCounters> {
    return this.#counters;
  }

  /** Calls `listener` on every change, and immediately if the bus is already connected. */
  onConnection(listener: (connected: boolean) => void): BusSubscription {
    this.#listeners.add(listener);
    if (this.#connected) listener(true);
    return { unsubscribe: () => void this.#listeners.delete(listener) };
  }

  /**
   * Sends a message without waiting. Returns false if it was dropped, because the server is down or because the message
   * does not match the schema (a bug, which is counted and logged). True only means that it was handed to the socket.
   */
  publish<Schema extends z.ZodType>(subject: string, schema: Schema, message: z.input<Schema>): boolean {
    if (!this.#connected || this.#connection === undefined) {
      this.#counters.droppedAway += 1;
      return false;
    }
    const parsed = schema.safeParse(message);
    if (!parsed.success) {
      this.#dropInvalid(`own message on ${subject} not sent`, parsed.error.issues[0]);
      return false;
    }
    return this.#send(subject, JSON.stringify(message));
  }

  /**
   * Sends a message on a local topic without waiting, and returns false if it was dropped. These messages are sent tens
   * of times a second, so only the receiver validates them. The sender relies on the type checker.
   */
  publishLocal<Topic extends LocalTopic>(topic: Topic, message: LocalMessage<Topic>): boolean {
    if (!this.#connected || this.#connection === undefined) {
      this.#counters.droppedAway += 1;
      return false;
    }
    return this.#send(this.#localSubjectOf(topic), JSON.stringify(message));
  }

  /**
   * Resolves to true once every message that reached the local server before this call has been delivered to this
   * process, or to false if the connection is lost first.
   */
  async barrier(): Promise<boolean> {
    const connection = this.#connection;
    if (!this.#connected || connection === undefined) return false;
    try {
      await connection.flush();
    } catch {
      return false;
    }
    return this.#connected;
  }

  /**
   * Calls `handler` for every message that matches the schema. Others are counted, dropped and logged at a limited
   * rate. The subscription survives reconnects. A handler that throws ends the process, so that a broken invariant is
   * not hidden.
   */
  subscribe<Schema extends z.ZodType>(
    subject: string,
    schema: Schema,
    handler: (message: z.output<Schema>, subject: string) => void,
  ): BusSubscription {
    return this.#add(subject, (message) => {
      const value = this.#read(message, schema);
      if (value !== undefined) handler(value.data, message.subject);
    });
  }

  /** Like `subscribe`, for messages that usually repeat the previous one. The handler must not modify the message. */
  subscribeRepeated<Message extends object>(
    subject: string,
    schema: z.ZodType<Message>,
    handler: (message: Message) => void,
  ): BusSubscription {
    const repeated = new RepeatedMessages<Message>();
    return this.#add(subject, (received) => {
      const message = repeated.take(
        received.subject,
        received.data,
        () => this.#read(received, schema)?.data,
      );
      if (message !== undefined) handler(message);
    });
  }

  /** Like `subscribe`, for a local topic. All handlers receive the same object, and must not modify it. */
  subscribeLocal<Topic extends LocalTopic>(
    topic: Topic,
    handler: (message: LocalMessage<Topic>) => void,
  ): BusSubscription {
    const schema: z.ZodType<{ stampUs: number }> = LOCAL_SCHEMAS[topic];
    return this.#add(this.#localSubjectOf(topic), (received) => {
      if (received !== this.#newestLocal?.received)
        this.#newestLocal = { received, message: this.#read(received, compiled(schema))?.data };
      const { message } = this.#newestLocal;
      if (message !== undefined) handler(message as LocalMessage<Topic>);
    });
  }

  /**
   * Sends a request to one service of one node. Throws QuorateError: the service's own error, BUS_UNREACHABLE if the
   * local server or that service is down, REQUEST_TIMEOUT, or MESSAGE_INVALID if the answer does not match the schema.
   */
  async request<Service extends ServiceName, Name extends Verb<Service>>(
    service: Service,
    verb: Name,
    node: NodeId,
    body: RequestBody<Service, Name>,
    timeoutMs: number,
  ): Promise<Answer<Service, Name>> {
    const target = `${service} of node ${node}`;
    if (!this.#connected || this.#connection === undefined) {
      throw new QuorateError(
        "BUS_UNREACHABLE",
        `Cannot ask ${target}: the local NATS server at ${this.#options.credentials.url} does not answer.`,
        "`quorate status` says whether the node runs. If it does, see log/nats-server.log in the state directory.",
      );
    }
    let message: Msg;
    try {
      message = await this.#connection.request(
        requestSubject(this.clusterName, node, service, verb),
        JSON.stringify(body),
        { timeout: timeoutMs },
      );
    } catch (error) {
      throw requestFailure(target, verb, timeoutMs, error);
    }
    const schemas = schemasOf(service, verb);
    const parsed = schemas.answer.safeParse(parseJson(message.data));
    if (!parsed.success) {
      throw new QuorateError(
        "MESSAGE_INVALID",
        `${target} gave an answer to ${verb} that this version does not understand.`,
        "Check that all nodes have the same version: quorate --version",
      );
    }
    const answer = parsed.data as { ok: true } | { ok: false; error: FailureBody };
    if (!answer.ok) throw new QuorateError(answer.error.code, answer.error.message, answer.error.hint);
    return answer as Answer<Service, Name>;
  }

  /**
   * Handles one verb of a service on this node. A QuorateError from `handler` is sent as the answer. Any other error
   * ends the process.
   */
  serve<Service extends ServiceName, Name extends Verb<Service>>(
    service: Service,
    verb: Name,
    handler: (
      body: RequestBody<Service, Name>,
    ) => Omit<Answer<Service, Name>, "ok"> | Promise<Omit<Answer<Service, Name>, "ok">>,
  ): BusSubscription {
    const schemas = schemasOf(service, verb);
    const reply = (message: Msg, answer: unknown) => {
      if (message.reply !== undefined && message.reply !== "" && this.#connected) {
        this.#send(message.reply, JSON.stringify(answer));
      }
    };
    const failure = (error: QuorateError) => ({
      ok: false,
      error: { code: error.code, message: error.message, hint: error.hint },
    });
    const answer = async (message: Msg, body: unknown) => {
      try {
        reply(message, { ok: true, ...(await handler(body)) });
      } catch (error) {
        if (!(error instanceof QuorateError)) crash(error);
        else reply(message, failure(error));
      }
    };
    return this.#add(requestSubject(this.clusterName, this.nodeId, service, verb), (message) => {
      const body = this.#read(message, schemas.request);
      if (body !== undefined) void answer(message, body.data);
      else {
        const hint = "Check that all nodes have the same version: quorate --version";
        const what = `The request ${verb} to ${service} of node ${this.nodeId} has an unexpected format.`;
        reply(message, failure(new QuorateError("MESSAGE_INVALID", what, hint)));
      }
    });
  }

  /** Waits up to `limitMs` until the server has received everything sent so far, then disconnects permanently. */
  async close(limitMs = 200): Promise<void> {
    this.#closed = true;
    const connection = this.#connection;
    if (connection === undefined) return;
    if (this.#connected) {
      let timer: NodeJS.Timeout | undefined;
      const limit = new Promise<void>((resolve) => {
        timer = setTimeout(resolve, limitMs);
      });
      await Promise.race([connection.flush().catch(() => undefined), limit]);
      clearTimeout(timer);
    }
    this.#setConnected(false);
    await connection.close();
  }

  /** Subjects are cached, because local messages are sent tens of times a second. */
  #localSubjectOf(topic: LocalTopic): string {
    let subject = this.#localSubjects.get(topic);
    if (subject === undefined) {
      subject = localSubject(this.clusterName, this.nodeId, topic);
      this.#localSubjects.set(topic, subject);
    }
    return subject;
  }

  #send(subject: string, text: string): boolean {
    if (text.length > MESSAGE_LIMIT_BYTES || this.#connection === undefined) {
      this.#dropInvalid(`own message on ${subject} is too large and was not sent`, undefined);
      return false;
    }
    // Buffer.from uses Node's pool. Given a string, the client would allocate off-heap memory for every message.
    this.#connection.publish(subject, Buffer.from(text));
    this.#counters.sent += 1;
    return true;
  }

  /** Receivers of one subject share a subscription, so the server sends each message to this process only once. */
  #add(subject: string, receive: (message: Msg) => void): BusSubscription {
    const entry = this.#entries.get(subject) ?? { subject, receivers: new Set(), active: undefined };
    if (entry.receivers.size === 0 && this.#connection !== undefined) this.#activate(entry, this.#connection);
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

  #activate(entry: SubjectEntry, connection: NatsConnection): void {
    entry.active = connection.subscribe(entry.subject, {
      callback: (error, message) => {
        if (error !== null) {
          this.#dropInvalid(`subscription ${entry.subject} was refused: ${error.message}`, undefined);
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

  #read<Schema extends z.ZodType>(message: Msg, schema: Schema): { data: z.output<Schema> } | undefined {
    const value = message.data.length > MESSAGE_LIMIT_BYTES ? undefined : parseJson(message.data);
    const parsed = schema.safeParse(value);
    if (parsed.success) return { data: parsed.data };
    this.#dropInvalid(`message on ${message.subject} dropped`, parsed.error.issues[0]);
    return undefined;
  }

  #dropInvalid(what: string, issue: { path: PropertyKey[]; message: string } | undefined): void {
    this.#counters.invalid += 1;
    const suppressed = this.#warningLimit.pass();
    if (suppressed === null) return;
    const problem = issue === undefined ? undefined : `${issue.path.map(String).join(".")}: ${issue.message}`;
    this.#options.logger.warn({ problem, suppressed }, what);
  }

  async #connectForever(): Promise<void> {
    const { credentials, name } = this.#options;
    while (!this.#closed) {
      let connection: NatsConnection;
      try {
        connection = await connectOverLoopback({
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
          timeout: 2000,
          // The client would ping even while messages arrive, so #watchSilence does the pinging instead.
          pingInterval: NEVER_MS,
        });
      } catch (error) {
        this.#options.logger.warn({ error: String(error) }, "the bus could not connect");
        await new Promise((resolve) => setTimeout(resolve, 200));
        continue;
      }
      if (this.#closed) {
        await connection.close();
        return;
      }
      this.#connection = connection;
      for (const entry of this.#entries.values()) this.#activate(entry, connection);
      this.#setConnected(true);
      const watch = this.#watchSilence(connection);
      for await (const status of connection.status()) {
        if (status.type === "disconnect" || status.type === "staleConnection") this.#setConnected(false);
        if (status.type === "reconnect") {
          this.#counters.reconnects += 1;
          this.#setConnected(true);
        }
        if (status.type === "error") {
          this.#options.logger.warn({ error: status.error.message }, "the NATS server refused something");
        }
      }
      clearInterval(watch);
      this.#connection = undefined;
      this.#setConnected(false);
    }
  }

  /**
   * Detects a frozen server (SIGSTOP), whose socket stays open. The server is pinged only when no messages arrive,
   * because a ping costs both processes a wake-up.
   */
  #watchSilence(connection: NatsConnection): NodeJS.Timeout {
    let received = this.#counters.received;
    let silentChecks = 0;
    const check = () => {
      if (!this.#connected || received !== this.#counters.received) silentChecks = 0;
      received = this.#counters.received;
      silentChecks += 1;
      if (silentChecks > MAX_SILENT_CHECKS) connection.reconnect().catch(() => undefined);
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
    if (!this.#closed) {
      this.#options.logger.info(connected ? "connected to the local bus" : "the local bus is away");
    }
    for (const listener of this.#listeners) listener(connected);
  }

  #exportMetrics(metrics: Metrics | undefined): void {
    if (metrics === undefined) return;
    metrics.total(
      "quorate_bus_messages_total",
      "Messages of the local bus by what became of them",
      ["outcome"],
      (report) => {
        for (const [outcome, count] of Object.entries(this.#counters)) report({ outcome }, count);
      },
    );
    metrics.gauge("quorate_bus_connected", "1 while the local NATS server answers", [], (gauge) =>
      gauge.set(this.#connected ? 1 : 0),
    );
  }
}

/** Rethrows the error outside the client's promises and callbacks, so that it reaches the handler in `runService`. */
function crash(error: unknown): void {
  setImmediate(() => {
    throw error;
  });
}
