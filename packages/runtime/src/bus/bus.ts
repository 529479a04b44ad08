import {
  compiled,
  localSubject,
  type LocalTopic,
  type NodeId,
  QuorateError,
  requestSubject,
  type Responder,
} from "@quorate/contracts";
import type { Msg, NatsConnection } from "nats";
import type { z } from "zod";
import { type Logger, RateLimit } from "../telemetry/logger.ts";
import type { Metrics } from "../telemetry/metrics.ts";
import { BusConnection } from "./connection.ts";
import { type BusCounters, exportBusMetrics, newBusCounters } from "./counters.ts";
import type { BusCredentials } from "./credentials.ts";
import { LOCAL_SCHEMAS, type LocalMessage } from "./local-topics.ts";
import { RepeatedMessages } from "./repeated-messages.ts";
import {
  type Answer,
  failureAnswer,
  invalidRequest,
  parseJson,
  readAnswer,
  type RequestBody,
  requestFailure,
  schemasOf,
  type Verb,
} from "./requests.ts";
import { type BusSubscription, crash, Subscriptions } from "./subscriptions.ts";

export type { BusSubscription };

export interface BusOptions {
  credentials: BusCredentials;
  /** Returns the current credentials of a process whose login may change while it runs. */
  rereadCredentials?: (() => BusCredentials) | undefined;
  clusterName: string;
  nodeId: NodeId;
  /** The name under which this process appears in the server's monitoring. */
  name: string;
  logger: Logger;
  metrics?: Metrics;
}

/** Larger messages are counted and dropped unparsed. The server has the same limit. */
const MESSAGE_LIMIT_BYTES = 8 * 1024 * 1024;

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
  readonly #warningLimit = new RateLimit(5000);
  readonly #counters = newBusCounters();
  readonly #subscriptions = new Subscriptions(this.#counters, (subject, error) =>
    this.#dropInvalid(`subscription ${subject} was refused: ${error.message}`, undefined),
  );
  readonly #connection: BusConnection;
  #newestLocal: { received: Msg; message: { stampUs: number } | undefined } | undefined;

  constructor(options: BusOptions) {
    this.#options = options;
    this.clusterName = options.clusterName;
    this.nodeId = options.nodeId;
    this.#connection = new BusConnection({
      credentials: options.rereadCredentials ?? (() => options.credentials),
      name: options.name,
      logger: options.logger,
      counters: this.#counters,
      onClient: (client) => this.#subscriptions.attach(client),
    });
    if (options.metrics !== undefined) exportBusMetrics(options.metrics, this);
  }

  /** Whether the local server is believed to be reachable. */
  get connected(): boolean {
    return this.#connection.client !== undefined;
  }

  /** Message counts since the process started. */
  get counters(): Readonly<BusCounters> {
    return this.#counters;
  }

  /** Calls `listener` on every change, and immediately if the bus is already connected. */
  onConnection(listener: (connected: boolean) => void): BusSubscription {
    return { unsubscribe: this.#connection.onChange(listener) };
  }

  /**
   * Sends a message without waiting. Returns false if it was dropped, because the server is down or because the message
   * does not match the schema (a bug, which is counted and logged). True only means that it was handed to the socket.
   */
  publish<Schema extends z.ZodType>(subject: string, schema: Schema, message: z.input<Schema>): boolean {
    const { client } = this.#connection;
    if (client === undefined) {
      this.#counters.droppedAway += 1;
      return false;
    }
    const parsed = schema.safeParse(message);
    if (!parsed.success) {
      this.#dropInvalid(`own message on ${subject} not sent`, parsed.error.issues[0]);
      return false;
    }
    return this.#send(client, subject, message);
  }

  /**
   * Sends a message on a local topic without waiting, and returns false if it was dropped. These messages are sent tens
   * of times a second, so only the receiver validates them. The sender relies on the type checker.
   */
  publishLocal<Topic extends LocalTopic>(topic: Topic, message: LocalMessage<Topic>): boolean {
    const { client } = this.#connection;
    if (client === undefined) {
      this.#counters.droppedAway += 1;
      return false;
    }
    return this.#send(client, this.#localSubjectOf(topic), message);
  }

  /**
   * Resolves to true once every message that reached the local server before this call has been delivered to this
   * process, or to false if the connection is lost first.
   */
  barrier(): Promise<boolean> {
    return this.#connection.barrier();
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
    return this.#subscriptions.add(subject, (message) => {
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
    return this.#subscriptions.add(subject, (received) => {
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
    return this.#subscriptions.add(this.#localSubjectOf(topic), (received) => {
      if (received !== this.#newestLocal?.received)
        this.#newestLocal = { received, message: this.#read(received, compiled(schema))?.data };
      const { message } = this.#newestLocal;
      if (message !== undefined) handler(message as LocalMessage<Topic>);
    });
  }

  /**
   * Sends a request to one service of one node. Throws QuorateError: the service's own error, BUS_UNREACHABLE if the
   * request was not delivered, REQUEST_TIMEOUT if it may have been, or MESSAGE_INVALID if the answer does not match the
   * schema.
   */
  async request<Service extends Responder, Name extends Verb<Service>>(
    service: Service,
    verb: Name,
    node: NodeId,
    body: RequestBody<Service, Name>,
    timeoutMs: number,
  ): Promise<Answer<Service, Name>> {
    const target = `${service} of node ${node}`;
    const { client } = this.#connection;
    if (client === undefined) {
      throw new QuorateError(
        "BUS_UNREACHABLE",
        `Cannot ask ${target}: the local NATS server at ${this.#options.credentials.url} does not answer.`,
        "`quorate status` says whether the node runs. If it does, see log/nats-server.log in the state directory.",
      );
    }
    let message: Msg;
    try {
      message = await client.request(
        requestSubject(this.clusterName, node, service, verb),
        JSON.stringify(body),
        { timeout: timeoutMs },
      );
    } catch (error) {
      throw requestFailure(service, node, verb, timeoutMs, error);
    }
    return readAnswer(service, verb, target, message.data);
  }

  /**
   * Handles one verb of a service on this node. A QuorateError from `handler` is sent as the answer. Any other error
   * ends the process.
   */
  serve<Service extends Responder, Name extends Verb<Service>>(
    service: Service,
    verb: Name,
    handler: (
      body: RequestBody<Service, Name>,
    ) => Omit<Answer<Service, Name>, "ok"> | Promise<Omit<Answer<Service, Name>, "ok">>,
  ): BusSubscription {
    const schemas = schemasOf(service, verb);
    const reply = (message: Msg, answer: unknown) => {
      const { client } = this.#connection;
      if (client !== undefined) this.#send(client, message.reply ?? "", answer);
    };
    const answer = async (message: Msg, body: unknown) => {
      try {
        reply(message, { ok: true, ...(await handler(body)) });
      } catch (error) {
        if (!(error instanceof QuorateError)) crash(error);
        else reply(message, failureAnswer(error));
      }
    };
    return this.#subscriptions.add(
      requestSubject(this.clusterName, this.nodeId, service, verb),
      (message) => {
        // Some versions of nats-server send a message trace to any subject that a client names. It expects no answer.
        if (message.reply === undefined || message.reply === "") return;
        const body = this.#read(message, schemas.request);
        if (body !== undefined) void answer(message, body.data);
        else reply(message, failureAnswer(invalidRequest(`${service} of node ${this.nodeId}`, verb)));
      },
    );
  }

  /** Waits up to `limitMs` until the server has received everything sent so far, then disconnects permanently. */
  close(limitMs = 200): Promise<void> {
    return this.#connection.close(limitMs);
  }

  /** Subjects are cached, because local messages are sent tens of times a second. */
  #localSubjectOf(topic: LocalTopic): string {
    return this.#localSubjects.getOrInsertComputed(topic, () =>
      localSubject(this.clusterName, this.nodeId, topic),
    );
  }

  #send(client: NatsConnection, subject: string, message: unknown): boolean {
    const text = JSON.stringify(message);
    if (text.length > MESSAGE_LIMIT_BYTES) {
      this.#dropInvalid(`own message on ${subject} is too large and was not sent`, undefined);
      return false;
    }
    // Buffer.from uses Node's pool. Given a string, the client would allocate off-heap memory for every message.
    client.publish(subject, Buffer.from(text));
    this.#counters.sent += 1;
    return true;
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
}
