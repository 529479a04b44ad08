import { connect, type Socket } from "node:net";
import { join } from "node:path";
import {
  type Decision,
  FromJournalSchema,
  JOURNAL_SOCKET,
  type NodeId,
  type ReceivedReason,
  type ToJournal,
} from "@quorate/contracts";
import type { Bus } from "../bus/bus.ts";
import { reportTime } from "./report-queue.ts";
import { bootId } from "../process/clock.ts";
import { identifyProcess } from "../process/pid-file.ts";

/**
 * How many decisions a process buffers while the journal is down. That lasts an hour under faults, and days otherwise.
 */
export const DECISION_BUFFER_SIZE = 1024;
const RETRY_FIRST_MS = 200;
const RETRY_LIMIT_MS = 5000;
/** If the journal leaves this much unread, further decisions stay in the ring buffer until the socket drains. */
const UNREAD_LIMIT_BYTES = 256 * 1024;
/** A repeated message within this time is only counted, so that a burst does not push older decisions out. */
const REPEAT_MS = 1000;
const MAX_TRACKED_REPEATS = 64;

/** The term, view and config version under which a decision is made. */
export interface DecisionContext {
  term?: number;
  view?: string;
  config?: number;
}

export interface DecisionInput {
  reason: ReceivedReason;
  /** Set if the decision is also published as an event. */
  event?: { name: string; id: string; old: unknown; new: unknown; causeId: string | null };
}

/**
 * Buffers this process's newest decisions and sends them to the node's journal. Recording takes microseconds, and never
 * blocks or fails. A journal that is down, slow or frozen receives them when it recovers. Decisions that fall out of
 * the buffer before then are lost, and the journal records the gap.
 */
export class DecisionRecorder {
  readonly run: string;
  readonly #service: string;
  readonly #node: NodeId;
  readonly #path: string;
  readonly #ring: Decision[] = [];
  readonly #repeats = new Map<string, { message: string; untilMs: number; count: number }>();
  #seq = 0;
  /** All decisions up to this number have been written to the current connection. */
  #sentSeq = 0;
  #context: DecisionContext = {};
  #socket: Socket | null = null;
  #isHandshakeDone = false;
  #received = "";
  #isFlushDue = false;
  #retryMs = RETRY_FIRST_MS;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: { service: string; node: NodeId; runDir: string }) {
    const self = identifyProcess(process.pid);
    this.run = `${bootId()}/${options.service}/${process.pid}-${self?.startTime ?? "0"}`;
    this.#service = options.service;
    this.#node = options.node;
    this.#path = join(options.runDir, JOURNAL_SOCKET);
  }

  /** Updates the context that is attached to every later decision. */
  setContext(context: DecisionContext): void {
    this.#context = { ...this.#context, ...context };
  }

  /**
   * Records one decision. If the same reason is published as an event before the next flush, the two are merged into
   * one.
   */
  record(input: DecisionInput): void {
    const { reason, event } = input;
    if (event !== undefined && this.#mergeWithEvent(reason, event)) return;
    // Events are never suppressed as repeats, because rapid role changes are exactly what explains an incident.
    const repeats = event === undefined ? this.#countRepeat(reason) : 0;
    if (repeats === null) return;
    this.#seq += 1;
    this.#ring.push({
      run: this.run,
      seq: this.#seq,
      service: this.#service,
      node: this.#node,
      bootId: bootId(),
      ...reportTime(),
      code: reason.code,
      message: reason.message.slice(0, 4000),
      facts: repeats === 0 ? { ...reason.facts } : { ...reason.facts, notKept: repeats },
      event: event?.name ?? null,
      old: event?.old ?? null,
      new: event?.new ?? null,
      eventId: event?.id ?? null,
      causeId: event?.causeId ?? null,
      term: this.#context.term ?? null,
      view: this.#context.view ?? null,
      config: this.#context.config ?? null,
    });
    if (this.#ring.length > DECISION_BUFFER_SIZE) this.#ring.shift();
    if (this.#isFlushDue || this.#isClosed) return;
    this.#isFlushDue = true;
    setImmediate(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  /** Writes the remaining decisions to the socket and closes it. A process calls this just before it exits. */
  close(): void {
    this.#flush();
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#socket?.end();
  }

  #mergeWithEvent(reason: ReceivedReason, event: NonNullable<DecisionInput["event"]>): boolean {
    if (!this.#isFlushDue) return false;
    for (let index = this.#ring.length - 1; index >= 0; index--) {
      const earlier = this.#ring[index];
      if (earlier === undefined || earlier.seq <= this.#sentSeq) return false;
      if (earlier.event !== null || earlier.code !== reason.code || earlier.message !== reason.message)
        continue;
      this.#ring[index] = {
        ...earlier,
        facts: { ...earlier.facts, ...reason.facts },
        event: event.name,
        old: event.old,
        new: event.new,
        eventId: event.id,
        causeId: event.causeId,
      };
      return true;
    }
    return false;
  }

  /**
   * Returns null if the reason was recorded a moment ago and is only counted. Otherwise returns how many repeats were
   * suppressed since it was last recorded.
   */
  #countRepeat({ code, message, facts }: ReceivedReason): number | null {
    // A VM that changes and changes back is no repeat: the journal would end with a state that no longer holds.
    const key = `${code} ${facts?.["vm"] ?? message}`;
    const nowMs = performance.now();
    const last = this.#repeats.get(key);
    const earlier = last?.message === message ? last : undefined;
    if (earlier !== undefined && nowMs < earlier.untilMs) {
      earlier.count += 1;
      return null;
    }
    this.#repeats.delete(key);
    this.#repeats.set(key, { message, untilMs: nowMs + REPEAT_MS, count: 0 });
    if (this.#repeats.size > MAX_TRACKED_REPEATS) {
      const [oldest] = this.#repeats.keys();
      if (oldest !== undefined) this.#repeats.delete(oldest);
    }
    return earlier?.count ?? 0;
  }

  #flush(): void {
    if (this.#socket === null) {
      if (this.#timer === undefined && !this.#isClosed) this.#connect();
      return;
    }
    if (!this.#isHandshakeDone) return;
    const oldest = this.#ring[0]?.seq ?? this.#seq + 1;
    for (let index = Math.max(0, this.#sentSeq + 1 - oldest); index < this.#ring.length; index++) {
      const decision = this.#ring[index];
      if (decision === undefined || this.#socket.writableLength > UNREAD_LIMIT_BYTES) return;
      this.#send({ kind: "decision", decision });
      this.#sentSeq = decision.seq;
    }
  }

  #send(line: ToJournal): void {
    this.#socket?.write(`${JSON.stringify(line)}\n`);
  }

  #connect(): void {
    const socket = connect(this.#path);
    this.#socket = socket;
    this.#isHandshakeDone = false;
    this.#received = "";
    socket.unref();
    socket.setEncoding("utf8");
    socket.on("connect", () => {
      this.#send({
        kind: "hello",
        run: this.run,
        service: this.#service,
        oldest: this.#ring[0]?.seq ?? this.#seq + 1,
        newest: this.#seq,
      });
    });
    socket.on("data", (text: string) => this.#onData(text));
    socket.on("drain", () => this.#flush());
    // The cause does not matter, because a "close" event follows.
    socket.on("error", () => undefined);
    socket.on("close", () => this.#onClose(socket));
  }

  #onData(text: string): void {
    this.#received = (this.#received + text).slice(-4096);
    const end = this.#received.indexOf("\n");
    if (end < 0) return;
    let line: unknown = null;
    try {
      line = JSON.parse(this.#received.slice(0, end));
    } catch {
      // The journal never sends invalid JSON. The check below treats it like any other invalid message.
    }
    this.#received = this.#received.slice(end + 1);
    const parsed = FromJournalSchema.safeParse(line);
    if (!parsed.success || parsed.data.kind !== "after") {
      this.#socket?.destroy();
      return;
    }
    this.#sentSeq = parsed.data.seq;
    this.#isHandshakeDone = true;
    this.#retryMs = RETRY_FIRST_MS;
    this.#flush();
  }

  /**
   * Reconnects later. The journal may have died before it stored what it was sent, so it will tell us where to resume.
   */
  #onClose(socket: Socket): void {
    if (this.#socket !== socket) return;
    this.#socket = null;
    this.#isHandshakeDone = false;
    if (this.#isClosed) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#connect();
    }, this.#retryMs);
    this.#timer.unref();
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_LIMIT_MS);
  }
}

/** Records each loss and recovery of the local bus, but not the first connection. */
export function recordBus(bus: Bus, decisions: DecisionRecorder | undefined): void {
  let awaySinceMs: number | null = null;
  bus.onConnection((connected) => {
    if (!connected) {
      awaySinceMs = performance.now();
      decisions?.record({
        reason: {
          code: "BUS_AWAY",
          message:
            "The local nats-server does not answer, so the processes of this node cannot reach each other.",
        },
      });
    } else if (awaySinceMs !== null) {
      const awayMs = Math.round(performance.now() - awaySinceMs);
      const message = `The local nats-server answers again, after ${(awayMs / 1000).toFixed(1)} s.`;
      decisions?.record({ reason: { code: "BUS_BACK", message, facts: { awayMs } } });
    }
  });
}
