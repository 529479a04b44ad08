import type { IncomingMessage, ServerResponse } from "node:http";
import type { Decision } from "@quorate/contracts";
import type { FastifyInstance } from "fastify";
import { createApp } from "./app.ts";
import { type Backend, type ConsoleDeps, createBackend, type ListenerKind } from "./backend.ts";
import { consoleRoutes } from "./routes/index.ts";

/**
 * The console's server, which the journal loads at the first request. Fastify accepts no routes once it listens, so the
 * console has fastify instances of its own, and the journal's listeners pass requests on to them.
 *
 * During an upgrade, a journal of another version may load this class. If its methods or `ConsoleDeps` change
 * incompatibly, the bundle needs a new file name.
 */
export class ConsoleServer {
  readonly #backend: Backend;
  readonly #apps: Partial<Record<ListenerKind, FastifyInstance>> = {};

  constructor(deps: ConsoleDeps) {
    this.#backend = createBackend(deps);
  }

  /** Returns the request handler for one kind of listener. */
  async handlerFor(
    kind: ListenerKind,
  ): Promise<(request: IncomingMessage, response: ServerResponse) => void> {
    const app = (this.#apps[kind] ??= this.#createApp(kind));
    await app.ready();
    return (request, response) => app.routing(request, response);
  }

  /** Receives each decision that this node records. */
  onDecision(decision: Decision): void {
    this.#backend.streams.onDecision(decision);
  }

  async close(): Promise<void> {
    this.#backend.streams.close();
    this.#backend.logouts.close();
    this.#backend.audit.close();
    await this.#backend.poller.close();
  }

  #createApp(kind: ListenerKind): FastifyInstance {
    const app = createApp();
    app.decorate("backend", this.#backend);
    app.decorate("listenerKind", kind);
    void app.register(consoleRoutes);
    return app;
  }
}
