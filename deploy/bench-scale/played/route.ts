/**
 * A played host's end of the route from the real host's nats-server: TLS and NATS's cluster protocol. Real servers would
 * form a mesh among themselves, and need more CPU time than the host that is measured.
 */
import { createServer, type TLSSocket, type TlsOptions } from "node:tls";

export type Handler = (payload: Buffer, subject: string, reply: string | undefined) => void;

export interface RouteOptions {
  readonly clusterName: string;
  readonly node: number;
  readonly address: string;
  readonly port: number;
  readonly tls: TlsOptions;
}

/** The account of a nats-server that has no accounts configured. */
const ACCOUNT = "$G";
const PING_MS = 2000;
const REQUEST_LIMIT_MS = 5000;

export class Route {
  readonly #inbox: string;
  /** A subject is matched literally, except for a final `>`. */
  readonly #handlers = new Map<string, Handler>();
  readonly #requests = new Map<string, (answer: unknown) => void>();
  #socket: TLSSocket | undefined;
  #nextRequest = 0;
  #isSilent = false;

  constructor({ clusterName, node, address, port, tls }: RouteOptions) {
    const name = `${clusterName}-${node}`;
    const info = { server_id: name, server_name: name, cluster: clusterName, host: address, port, proto: 1 };
    this.#inbox = `_INBOX.${name}.`;
    this.subscribe(`${this.#inbox}>`, (payload, subject) =>
      this.#requests.get(subject)?.(JSON.parse(payload.toString())),
    );
    createServer({ ...tls, noDelay: true }, (socket) => {
      this.#socket = socket;
      let unread: Buffer = Buffer.alloc(0);
      socket.on("error", () => socket.destroy());
      socket.on("data", (chunk: Buffer) => {
        if (!this.#isSilent)
          unread = this.#read(unread.length === 0 ? chunk : Buffer.concat([unread, chunk]));
      });
      this.#write(`INFO ${JSON.stringify(info)}`);
      for (const subject of this.#handlers.keys()) this.#write(`RS+ ${ACCOUNT} ${subject}`);
    }).listen(port, address);
    setInterval(() => this.#write("PING"), PING_MS);
  }

  subscribe(subject: string, handler: Handler): void {
    this.#handlers.set(subject, handler);
    this.#write(`RS+ ${ACCOUNT} ${subject}`);
  }

  publish(subject: string, text: string, reply?: string): void {
    const subjects = reply === undefined ? subject : `${subject} ${reply}`;
    this.#write(`RMSG ${ACCOUNT} ${subjects} ${Buffer.byteLength(text)}\r\n${text}`);
  }

  /** Resolves with null if the request fails or is not answered. */
  request<Answer>(subject: string, body: object): Promise<Answer | null> {
    const reply = `${this.#inbox}${this.#nextRequest++}`;
    return new Promise((resolve) => {
      const end = (answer: unknown) => {
        clearTimeout(timer);
        this.#requests.delete(reply);
        resolve((answer as { ok: boolean } | null)?.ok === true ? (answer as Answer) : null);
      };
      const timer = setTimeout(end, REQUEST_LIMIT_MS, null);
      this.#requests.set(reply, end);
      this.publish(subject, JSON.stringify(body), reply);
    });
  }

  /** Falls silent without closing the connection, as a host does whose power is cut. */
  silence(): void {
    this.#isSilent = true;
  }

  #write(line: string): void {
    if (!this.#isSilent && this.#socket?.writable === true) this.#socket.write(`${line}\r\n`);
  }

  /** Handles the complete operations in `bytes`, and returns the rest. */
  #read(bytes: Buffer): Buffer {
    let rest = bytes;
    for (let lineEnd = rest.indexOf("\r\n"); lineEnd >= 0; lineEnd = rest.indexOf("\r\n")) {
      const [operation, , subject = "", ...more] = rest.toString("latin1", 0, lineEnd).split(" ");
      let end = lineEnd;
      if (operation === "RMSG") {
        end += 2 + Number(more.pop());
        if (rest.length < end + 2) break;
        this.#deliver(rest.subarray(lineEnd + 2, end), subject, more[0]);
      } else if (operation === "PING") this.#write("PONG");
      rest = rest.subarray(end + 2);
    }
    return rest;
  }

  #deliver(payload: Buffer, subject: string, reply: string | undefined): void {
    for (const [pattern, handler] of this.#handlers) {
      if (pattern.endsWith(">") ? subject.startsWith(pattern.slice(0, -1)) : subject === pattern)
        handler(payload, subject, reply);
    }
  }
}
