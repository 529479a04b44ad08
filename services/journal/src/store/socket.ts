import { chmodSync, mkdirSync, rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { dirname } from "node:path";
import {
  assertNever,
  type Decision,
  type FromJournal,
  isAuditCode,
  JOURNAL_LINE_LIMIT_BYTES,
  type Reason,
  type ServiceName,
  type ToJournal,
  ToJournalSchema,
} from "@quorate/contracts";
import type { Logger } from "@quorate/runtime";
import type { Intake } from "./intake.ts";

/** This is ample for the node's services, the supervisor and CLI queries. */
const CONNECTIONS_LIMIT = 64;

/** The Unix socket on which the node's processes send their decisions. File permissions are its only access control. */
export class JournalSocket {
  readonly #server: Server;
  readonly #intake: Intake;
  readonly #logger: Logger;
  readonly #record: (reason: Reason) => void;
  readonly #sockets = new Set<Socket>();
  readonly #only: ServiceName | null;
  #refused = 0;

  /** A socket for `only` one service lies in that user's directory. It can neither read nor speak for another service. */
  constructor(
    intake: Intake,
    logger: Logger,
    record: (reason: Reason) => void,
    only: ServiceName | null = null,
  ) {
    this.#only = only;
    this.#record = record;
    this.#intake = intake;
    this.#logger = logger;
    this.#server = createServer((socket) => this.#onConnection(socket));
    this.#server.maxConnections = CONNECTIONS_LIMIT;
  }

  /** The number of invalid lines received. */
  get refused(): number {
    return this.#refused;
  }

  /**
   * Replaces a stale socket file. That is safe because this process holds the journal's directory lock, so no other
   * journal runs.
   */
  async listen(path: string): Promise<void> {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    rmSync(path, { force: true });
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen(path, resolve);
    });
    chmodSync(path, this.#only === null ? 0o600 : 0o666);
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #onConnection(socket: Socket): void {
    this.#sockets.add(socket);
    let rest = "";
    socket.setEncoding("utf8");
    socket.on("data", (text: string) => {
      rest += text;
      for (let end = rest.indexOf("\n"); end >= 0; end = rest.indexOf("\n")) {
        const line = rest.slice(0, end);
        rest = rest.slice(end + 1);
        if (!this.#handleLine(socket, line)) return;
      }
      if (rest.length > JOURNAL_LINE_LIMIT_BYTES) this.#refuse(socket, "a line without end");
    });
    socket.on("error", () => undefined);
    socket.on("close", () => this.#sockets.delete(socket));
  }

  #handleLine(socket: Socket, line: string): boolean {
    let value: unknown = null;
    try {
      value = JSON.parse(line);
    } catch {
      // The schema check below rejects the line.
    }
    const parsed = ToJournalSchema.safeParse(value);
    if (!parsed.success) {
      const [issue] = parsed.error.issues;
      this.#refuse(socket, `${issue?.path.join(".") ?? ""}: ${issue?.message ?? "?"}`);
      return false;
    }
    const { data } = parsed;
    if (this.#only !== null && !isFrom(this.#only, data)) {
      this.#refuse(socket, `not a decision of ${this.#only}`);
      return false;
    }
    switch (data.kind) {
      case "hello":
        send(socket, { kind: "after", seq: this.#intake.handleHello(data.run, data.service, data.oldest) });
        return true;
      case "decision":
        this.#intake.take(data.decision);
        return true;
      case "ask":
        for (const decision of this.#intake.waiting) send(socket, unwritten(decision));
        send(socket, { kind: "end", problem: this.#intake.problem });
        return true;
      case "audit":
        this.#record(data.record);
        send(socket, { kind: "end", problem: this.#intake.problem });
        return true;
      default:
        return assertNever(data);
    }
  }

  #refuse(socket: Socket, problem: string): void {
    this.#refused += 1;
    this.#logger.warn({ problem }, "what came in has not the agreed form; the connection is ended");
    socket.destroy();
  }
}

function isFrom(service: ServiceName, line: ToJournal): boolean {
  if (line.kind !== "hello" && line.kind !== "decision") return false;
  const sender = line.kind === "hello" ? line : line.decision;
  if ("code" in sender && isAuditCode(sender.code)) return false;
  return sender.service === service && sender.run.split("/")[1] === service;
}

function unwritten(decision: Decision): FromJournal {
  return { kind: "unwritten", decision };
}

function send(socket: Socket, line: FromJournal): void {
  socket.write(`${JSON.stringify(line)}\n`);
}
