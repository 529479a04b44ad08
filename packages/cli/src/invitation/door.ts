/** The cluster's side of an invitation: a TLS listener that admits one new host that presents the right secret. */
import { timingSafeEqual, X509Certificate } from "node:crypto";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { QuorateError } from "@quorate/contracts";
import { createClusterCertificate } from "@quorate/runtime";
import { type HostShell, type ShellResult, SSH_FAILED } from "../remote/ssh.ts";
import {
  type ClusterNote,
  type GuestLine,
  GuestLineSchema,
  linesFrom,
  send,
  watch,
  type WitnessSays,
} from "./lines.ts";
import { fingerprintOf, formatTicket, newSecret } from "./ticket.ts";

/**
 * The invitation is withdrawn after this many wrong secrets. 128 bits cannot be guessed, but such attempts are not from
 * the invited host.
 */
const FAILURES_MAX = 10;
/** The time that a client has to send the secret, so that idle connections cannot keep others out. */
const SILENT_MS = 10_000;

/** The invited host. It provides a root shell for as long as `quorate join` runs there. */
export class Guest implements HostShell {
  readonly name: string;
  /** The details of a witness. Null if the invitee joins as a host. */
  readonly witness: WitnessSays | null;
  readonly #socket: TLSSocket;
  readonly #lines: AsyncGenerator<GuestLine, void>;
  #last: Promise<unknown> = Promise.resolve();

  constructor(
    name: string,
    socket: TLSSocket,
    lines: AsyncGenerator<GuestLine, void>,
    witness: WitnessSays | null,
  ) {
    this.name = name;
    this.witness = witness;
    this.#socket = socket;
    this.#lines = lines;
  }

  /**
   * Runs scripts one at a time. There is no input stream, because the invitee has Quorate installed and needs no
   * package.
   */
  async run(script: string): Promise<ShellResult> {
    const ended = this.#last.then(async () => await this.#run(script));
    this.#last = ended;
    return await ended;
  }

  async #run(script: string): Promise<ShellResult> {
    send(this.#socket, { script });
    const value = (await this.#lines.next().catch(() => null))?.value;
    const broken = { code: SSH_FAILED, stdout: "", stderr: "`quorate join` was stopped there" };
    return value === undefined || !("code" in value) ? broken : value;
  }

  tell(note: ClusterNote): void {
    send(this.#socket, { note });
  }

  say(text: string): void {
    send(this.#socket, { say: text });
  }

  /**
   * Sends the result and waits until the connection is closed. If this process exited earlier, the last line could be
   * lost.
   */
  async end(text: string, isWell: boolean): Promise<void> {
    send(this.#socket, { end: text, isWell });
    this.#socket.end().resume();
    if (!this.#socket.closed) await new Promise((resolve) => this.#socket.once("close", resolve));
  }
}

export interface Door {
  /** The argument for `quorate join`. */
  ticket: string;
  /**
   * The host that presented the secret. Rejects with a QuorateError if the invitation expires, or after too many wrong
   * secrets.
   */
  guest: Promise<Guest>;
}

/** Starts listening for the invited host. Throws QuorateError PORT_TAKEN. */
export async function openDoor(
  address: string,
  port: number,
  limitMs: number,
  forWhom: "host" | "witness" = "host",
): Promise<Door> {
  const secret = newSecret();
  const { certificatePem: cert, keyPem: key } = createClusterCertificate("invitation", []);
  const server = createServer({ cert, key, minVersion: "TLSv1.3" });
  await listening(server, address, port);
  const bound = server.address();
  const ticket = formatTicket({
    address,
    port: typeof bound === "object" && bound !== null ? bound.port : port,
    secret,
    fingerprint: fingerprintOf(new X509Certificate(cert).fingerprint256),
  });
  return { ticket, guest: firstGuest(server, secret, limitMs, forWhom).finally(() => server.close()) };
}

async function listening(server: Server, address: string, port: number): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error) => {
      const what = `The invitation cannot listen on ${address}, TCP port ${port}: ${error.message}.`;
      reject(new QuorateError("PORT_TAKEN", what, "Choose another port: quorate invite --port N"));
    });
    server.listen(port, address, resolve);
  });
}

async function firstGuest(
  server: Server,
  secret: Buffer,
  limitMs: number,
  forWhom: "host" | "witness",
): Promise<Guest> {
  return await new Promise<Guest>((resolve, reject) => {
    const over = (what: string) =>
      reject(new QuorateError("REQUEST_TIMEOUT", what, "Nothing was changed. For a new one: quorate invite"));
    const timer = setTimeout(over, limitMs, "No host used the invitation, and it has expired.");
    let failures = 0;
    const receive = async (socket: TLSSocket) => {
      const guest = await greet(socket, secret);
      const isOther = guest !== null && (guest.witness === null) !== (forWhom === "host");
      if (isOther) {
        const command = forWhom === "host" ? "quorate join" : "quorate witness join";
        return void guest.end(`This invitation is for a ${forWhom}: ${command} …\n`, false);
      }
      if (guest !== null) {
        clearTimeout(timer);
        return resolve(guest);
      }
      failures += 1;
      if (failures === FAILURES_MAX)
        over(`Somebody at ${socket.remoteAddress} tried wrong invitations, so this one was withdrawn.`);
    };
    server.on("tlsClientError", () => undefined);
    server.on("secureConnection", (socket) => void receive(socket));
  });
}

/** Reads the client's first line. Returns null unless it contains the secret. */
async function greet(socket: TLSSocket, secret: Buffer): Promise<Guest | null> {
  const name = socket.remoteAddress ?? "new host";
  // A broken connection is noticed when the stream of lines ends.
  socket.on("error", () => undefined);
  const silence = setTimeout(() => socket.destroy(), SILENT_MS);
  const lines = linesFrom(socket, GuestLineSchema);
  const first = await lines.next().catch(() => null);
  clearTimeout(silence);
  const said = first?.value;
  if (said !== undefined && "secret" in said && isSame(said.secret, secret)) {
    watch(socket);
    return new Guest(name, socket, lines, said.witness ?? null);
  }
  socket.destroy();
  return null;
}

function isSame(said: string, secret: Buffer): boolean {
  const bytes = Buffer.from(said, "base64url");
  return bytes.length === secret.length && timingSafeEqual(bytes, secret);
}
