import { closeSync, mkdirSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import {
  EVENTS,
  type EventData,
  type EventDomain,
  type EventEnvelope,
  EventEnvelopeSchema,
  type EventName,
  eventNodeId,
  eventSubject,
  invariant,
  type ReceivedReason,
} from "@quorate/contracts";
import type { z } from "zod";
import type { Bus } from "./bus.ts";
import { reportTime } from "../telemetry/report-queue.ts";
import { bootId } from "../process/clock.ts";
import type { DecisionRecorder } from "../telemetry/decision-recorder.ts";
import type { Logger } from "../telemetry/logger.ts";

/**
 * A lock-free counter that all processes of a node share. Each increment appends one byte to a file, and the resulting
 * file offset is the value. The file is in the run directory, so the count restarts with each boot.
 */
export class SharedSequence {
  readonly #file: number;
  #last = 0;

  constructor(path: string) {
    this.#file = openSync(path, "a", 0o600);
  }

  /**
   * Returns the next number, starting at 1 and unique on this node. While the file cannot be written, each process
   * counts on by itself and numbers may repeat, because publishing an event must never crash a service.
   */
  next(): number {
    try {
      writeSync(this.#file, ".");
    } catch (error) {
      if (!["ENOSPC", "EDQUOT", "EROFS", "EIO"].includes((error as NodeJS.ErrnoException).code ?? ""))
        throw error;
      this.#last += 1;
      return this.#last;
    }
    const info = readFileSync(`/proc/self/fdinfo/${this.#file}`, "utf8");
    const position = /^pos:\s+(\d+)/m.exec(info);
    invariant(position !== null, "fdinfo has a position");
    this.#last = Number(position[1]);
    return this.#last;
  }

  close(): void {
    closeSync(this.#file);
  }
}

export interface EventInput<Domain extends EventDomain, Name extends EventName<Domain>> {
  old: EventData<Domain, Name> extends { old: infer Old } ? Old : never;
  new: EventData<Domain, Name> extends { new: infer New } ? New : never;
  /** Supplies the event's `reason` and `message`. Its facts are merged with `facts`. */
  reason: ReceivedReason;
  facts: EventData<Domain, Name> extends { facts: infer Facts } ? Facts : never;
  /** The id of the event that caused this one. */
  causeId?: string;
}

/**
 * How many events are buffered while the bus is down. The oldest are dropped first, which leaves a gap in the sequence.
 */
const MAX_BUFFERED_EVENTS = 256;

/**
 * Publishes this node's events. Each is always logged, and is sent once the bus is connected. Unlike local messages,
 * events are not repeated, so up to 256 are buffered while the bus is down. Delivery is at most once.
 */
export class EventPublisher {
  readonly #bus: Bus;
  readonly #logger: Logger;
  readonly #source: string;
  readonly #sequence: SharedSequence;
  readonly #decisions: DecisionRecorder | undefined;
  readonly #buffered: Array<{ subject: string; envelope: EventEnvelope }> = [];

  constructor(options: {
    bus: Bus;
    service: string;
    runDir: string;
    logger: Logger;
    /** If this is set, each event is also recorded in the node's journal. */
    decisions?: DecisionRecorder | undefined;
  }) {
    this.#bus = options.bus;
    this.#decisions = options.decisions;
    this.#logger = options.logger;
    const cluster = encodeURIComponent(options.bus.clusterName);
    this.#source = `/quorate/${cluster}/${options.bus.nodeId}/${options.service}`;
    mkdirSync(options.runDir, { recursive: true });
    this.#sequence = new SharedSequence(join(options.runDir, "event-sequence"));
    this.#bus.onConnection((connected) => {
      if (connected) this.#flush();
    });
  }

  /**
   * Returns the event's id, for use as the `causeId` of later events. Throws if the input does not match the schema.
   */
  publish<Domain extends EventDomain, Name extends EventName<Domain>>(
    domain: Domain,
    name: Name,
    input: EventInput<Domain, Name>,
  ): string {
    const envelope = this.#envelope(domain, name, input, this.#sequence.next());
    const { data } = envelope;
    this.#logger.info(
      { event: `${domain}.${name}`, eventId: envelope.id, old: data.old, new: data.new, reason: data.reason },
      data.message,
    );
    this.#decisions?.record({
      reason: { code: input.reason.code, message: data.message, facts: data.facts },
      event: {
        name: `${domain}.${name}`,
        id: envelope.id,
        old: data.old,
        new: data.new,
        causeId: input.causeId ?? null,
      },
    });
    const subject = eventSubject(this.#bus.clusterName, this.#bus.nodeId, domain, name);
    if (this.#buffered.length > 0 || !this.#bus.publish(subject, EventEnvelopeSchema, envelope)) {
      this.#buffered.push({ subject, envelope });
      if (this.#buffered.length > MAX_BUFFERED_EVENTS) this.#buffered.shift();
    }
    return envelope.id;
  }

  /**
   * Builds and validates an event without publishing it. A schema is compiled on first use, which took 26 ms for the
   * events of an evaluator's first handover.
   */
  warmUp<Domain extends EventDomain, Name extends EventName<Domain>>(
    domain: Domain,
    name: Name,
    input: EventInput<Domain, Name>,
  ): string {
    return EventEnvelopeSchema.parse(this.#envelope(domain, name, input, 1)).id;
  }

  #envelope<Domain extends EventDomain, Name extends EventName<Domain>>(
    domain: Domain,
    name: Name,
    input: EventInput<Domain, Name>,
    sequence: number,
  ): EventEnvelope {
    const registered: Record<string, { data: z.ZodType }> = EVENTS[domain];
    const eventType = registered[name];
    invariant(eventType !== undefined, `event ${domain}.${name} is registered`);
    const data = eventType.data.parse({
      old: input.old,
      new: input.new,
      reason: input.reason.code,
      message: input.reason.message,
      facts: { ...input.reason.facts, ...(input.facts as object) },
    }) as EventEnvelope["data"];
    return {
      specversion: "1.0",
      id: `${this.#bus.nodeId}-${bootId()}-${sequence}`,
      source: this.#source,
      type: `quorate.v1.${domain}.${name}`,
      time: new Date(reportTime().wallMs).toISOString(),
      datacontenttype: "application/json",
      nodeid: eventNodeId(this.#bus.nodeId),
      bootid: bootId(),
      sequence,
      ...(input.causeId === undefined ? {} : { causeid: input.causeId }),
      data,
    };
  }

  #flush(): void {
    for (;;) {
      const next = this.#buffered[0];
      if (next === undefined || !this.#bus.publish(next.subject, EventEnvelopeSchema, next.envelope)) return;
      this.#buffered.shift();
    }
  }
}
