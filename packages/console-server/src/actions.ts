import { hostname } from "node:os";
import { PassThrough } from "node:stream";
import { ActionSchema, argumentsOf, quotedForShell, type Session } from "@quorate/queries";
import { EXIT_CODES, issuerOf, QuorateError, type Reason } from "@quorate/contracts";
import type { FastifyReply, FastifyRequest } from "fastify";
import { Commands } from "./commands.ts";
import { parsed } from "./queries.ts";
import { LoginSchema } from "./routes.ts";
import type { Sessions } from "./sessions.ts";

/** The listener on which a request arrived: on loopback, or on a cluster address. */
export type ListenerKind = "loopback" | "address";

/**
 * The streaming format, with one JSON object per line: `{"text"}` for the command's output, and `{"exitCode"}` at its
 * end.
 */
const NDJSON = "application/x-ndjson";

interface Deps {
  runDir: string;
  stateDir: string;
  record: (reason: Reason) => void;
}

/** Handles the requests that change something: login, logout and operator commands. */
export class Actions {
  readonly #sessions: Sessions;
  readonly #commands: Commands;
  readonly #record: (reason: Reason) => void;

  constructor(deps: Deps, sessions: Sessions) {
    this.#sessions = sessions;
    this.#commands = new Commands(deps);
    this.#record = deps.record;
  }

  /** Returns false if the request is not one of these. */
  async answer(
    name: string,
    request: FastifyRequest,
    reply: FastifyReply,
    listener: ListenerKind,
  ): Promise<boolean> {
    switch (`${request.method} ${name}`) {
      case "GET session":
        void reply.send({
          session: this.#sessions.read(request.headers.cookie),
          isNeeded: listener === "address",
        });
        return true;
      case "POST session": {
        assertSameOrigin(request);
        const { session, cookie } = this.#sessions.login(parsed(LoginSchema, request.body).secret);
        const message = `${session.by} logged in to the console of this node, from ${request.ip}.`;
        this.#record({ code: "CONSOLE_LOGIN", message, facts: { by: session.by, from: request.ip } });
        void reply.header("set-cookie", withSecureFlag(cookie, listener)).send(session);
        return true;
      }
      case "DELETE session":
        assertSameOrigin(request);
        void reply.code(204).header("set-cookie", withSecureFlag(this.#sessions.logout(), listener)).send();
        return true;
      case "POST actions":
        assertSameOrigin(request);
        await this.#act(request, reply);
        return true;
      default:
        return false;
    }
  }

  async #act(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    const session = this.#sessions.read(request.headers.cookie);
    if (session === null) throw notLoggedIn();
    if (session.role !== "operator") {
      const hint = "A token with the role operator may: quorate token create NAME --role operator";
      throw new QuorateError("LOGIN_REFUSED", `${session.by} may only look, not change anything.`, hint);
    }
    const action = parsed(ActionSchema, request.body);
    const args = argumentsOf(action);
    const definition = action.action === "vm.define" ? (action.xml ?? null) : null;
    this.#commands.assertBelowLimit();
    const command = ["quorate", ...args.map(quotedForShell)].join(" ");
    this.#recordCommand(session, request.ip, command);
    const by = issuerOf({ user: session.by, host: hostname(), via: "console", command });
    if (!(request.headers.accept ?? "").includes(NDJSON)) {
      const { exitCode, stdout } = await this.#commands.run(args, by, "json", undefined, definition);
      void reply
        .code(exitCode === EXIT_CODES.ok ? 200 : 409)
        .type("application/json")
        .send(stdout);
      return;
    }
    const lines = new PassThrough();
    // If the client disconnects, the command keeps running.
    lines.on("error", () => undefined);
    const sendLine = (line: object) => void (lines.destroyed || lines.write(`${JSON.stringify(line)}\n`));
    void reply.type(NDJSON).send(lines);
    const { exitCode } = await this.#commands.run(args, by, "text", (text) => sendLine({ text }), definition);
    sendLine({ exitCode });
    lines.end();
  }

  #recordCommand({ by }: Session, from: string, command: string): void {
    const message = `${by} gave a command in the console, from ${from}: ${command}`;
    this.#record({ code: "CONSOLE_ORDER", message, facts: { by, from, command } });
  }
}

/** On a cluster address, the cookie is restricted to HTTPS. */
function withSecureFlag(cookie: string, listener: ListenerKind): string {
  return listener === "address" ? `${cookie}; Secure` : cookie;
}

export function notLoggedIn(): QuorateError {
  const hint = "Run `quorate console` on the host, and open the link that it prints.";
  return new QuorateError("LOGIN_REFUSED", "You are not logged in.", hint);
}

/**
 * Protects against CSRF. A page of another origin, even another port of this host, can send a request but cannot forge
 * `Origin`.
 */
function assertSameOrigin({ headers }: FastifyRequest): void {
  const { origin, host = "" } = headers;
  if (origin === undefined || origin.replace(/^https?:\/\//, "") === host) return;
  throw new QuorateError(
    "LOGIN_REFUSED",
    `A web page from ${origin} may not change anything here.`,
    "Use the console itself.",
  );
}
