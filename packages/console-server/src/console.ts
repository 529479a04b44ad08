/** The console's server. It is bundled separately from the journal, which loads it on the first request. */
import { failureJson, locateNode } from "@quorate/queries";
import { type Decision, EXIT_CODES, QuorateError, type Reason } from "@quorate/contracts";
import type { FastifyReply, FastifyRequest } from "fastify";
import { Actions, notLoggedIn, type ListenerKind } from "./actions.ts";
import { pageFile } from "./page.ts";
import { QueryHandlers } from "./queries.ts";
import { Sessions } from "./sessions.ts";
import { Streams } from "./streams.ts";
import { ClusterPoller } from "./poller.ts";

/** These headers forbid content from other origins, and inline scripts that a crafted name could inject. */
const HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "cross-origin-opener-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "cache-control": "no-store",
};

/** The `Host` values that are accepted on loopback. Rejecting all others prevents DNS rebinding. */
const LOOPBACK = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d{1,5})?$/i;

const API = "/api/v1/";
const STREAM_MS = 60_000;

export interface ConsoleDeps {
  runDir: string;
  stateDir: string;
  authkeyFile: string;
  /** Records a decision in this node's journal. */
  record: (reason: Reason) => void;
}

export class Console {
  readonly #poller: ClusterPoller;
  readonly #streams: Streams;
  readonly #queries: QueryHandlers;
  readonly #actions: Actions;
  readonly #sessions: Sessions;

  constructor(deps: ConsoleDeps) {
    const where = locateNode(deps);
    this.#poller = new ClusterPoller(deps);
    this.#streams = new Streams(this.#poller, where);
    this.#queries = new QueryHandlers(deps, this.#poller);
    this.#sessions = new Sessions({ ...deps, cluster: where.clusterName });
    this.#actions = new Actions(deps, this.#sessions);
  }

  /** Handles every request that has no other route on this port. */
  async answer(request: FastifyRequest, reply: FastifyReply, listener: ListenerKind): Promise<void> {
    const path = request.url.replace(/\?.*$/s, "");
    try {
      const isForeignHost = listener === "loopback" && !LOOPBACK.test(request.headers.host ?? "");
      if (isForeignHost) return void reply.code(421).send(failureJson(foreignHostError()));
      void reply.headers(HEADERS);
      if (path.startsWith(API))
        return await this.#answerApi(path.slice(API.length), request, reply, listener);
      const file = request.method === "GET" ? pageFile(path) : null;
      if (file === null) throw notFound(`${request.method} ${path}`);
      void reply.type(file.type).send(file.content);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      void reply.code(httpStatusOf(error)).send(failureJson(error));
    }
  }

  /** Receives each decision that this node records. A journal of an earlier version may call it by this name. */
  hear(decision: Decision): void {
    this.#streams.onDecision(decision);
  }

  async close(): Promise<void> {
    this.#streams.close();
    await this.#poller.close();
  }

  async #answerApi(
    name: string,
    request: FastifyRequest,
    reply: FastifyReply,
    listener: ListenerKind,
  ): Promise<void> {
    if (await this.#actions.answer(name, request, reply, listener)) return;
    if (listener === "address" && this.#sessions.read(request.headers.cookie) === null) throw notLoggedIn();
    if (request.method === "GET" && name === "stream") return this.#stream(request, reply, listener);
    const answer = request.method === "GET" ? this.#queries.find(name) : null;
    if (answer === null) throw notFound(`${request.method} ${API}${name}`);
    void reply.send(await answer(request.query));
  }

  #stream(request: FastifyRequest, reply: FastifyReply, listener: ListenerKind): void {
    this.#streams.assertBelowLimit();
    reply.hijack();
    const head = { ...HEADERS, "content-type": "text/event-stream" };
    this.#streams.open(reply.raw.writeHead(200, head), String(request.headers["last-event-id"] ?? ""));
    // The browser reconnects by itself, and its session is then checked again.
    if (listener === "address") setTimeout(() => reply.raw.end(), STREAM_MS).unref();
  }
}

function foreignHostError(): QuorateError {
  const hint = "Open the address that `quorate console` prints.";
  return new QuorateError("USAGE", "The console answers on this host's loopback address only.", hint);
}

function notFound(what: string): QuorateError {
  return new QuorateError("NOTHING_KNOWN", `There is no ${what} here.`, "See: /");
}

function httpStatusOf({ exitCode, code }: QuorateError): number {
  if (code === "LOGIN_REFUSED") return 403;
  if (code === "ALREADY_RUNNING") return 429;
  if (exitCode === EXIT_CODES.usage) return 400;
  if (exitCode === EXIT_CODES.noSuchThing || code === "MACHINES_OFF") return 404;
  return 503;
}
