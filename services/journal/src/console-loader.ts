import { existsSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Decision } from "@quorate/contracts";
import type { FastifyInstance } from "fastify";
import type { ConsoleDeps, ConsoleServer, ListenerKind } from "@quorate/console-server";
import { routeWebSocketUpgrades } from "./websocket-upgrades.ts";

/** The console's entry point, relative to this file: in the bundle, and in a checkout that is not built. */
const PROGRAMS = ["console-server.js", "console-main.ts"];

/** Routes requests to the console, and loads the console's code only when the first one arrives. */
export class ConsoleLoader {
  readonly #deps: ConsoleDeps;
  #console: ConsoleServer | null = null;
  #loading: Promise<ConsoleServer> | null = null;

  constructor(deps: ConsoleDeps) {
    this.#deps = deps;
  }

  /** Registers the console as the handler of every path that has no other route on the server. */
  mount(server: FastifyInstance, listener: ListenerKind): void {
    routeWebSocketUpgrades(server);
    server.route({
      url: "/*",
      method: ["GET", "POST", "DELETE"],
      exposeHeadRoute: false,
      // The request is passed on before this server reads its body, because the console has its own parser and limits.
      onRequest: async (request, reply) => {
        const handle = await (await this.#loaded()).handlerFor(listener);
        handle(request.raw, reply.hijack().raw);
      },
      handler: () => undefined,
    });
  }

  onDecision(decision: Decision): void {
    this.#console?.onDecision(decision);
  }

  async close(): Promise<void> {
    await this.#console?.close();
  }

  #loaded(): Promise<ConsoleServer> {
    // The file may be missing briefly during an upgrade, so a failed load is retried with the next request.
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = null;
      throw error;
    });
    return this.#loading;
  }

  async #load(): Promise<ConsoleServer> {
    const files = PROGRAMS.map((name) => join(import.meta.dirname, name));
    const file = files.find((path) => existsSync(path)) ?? files[0] ?? "";
    const program = (await import(pathToFileURL(file).href)) as { ConsoleServer: typeof ConsoleServer };
    this.#console = new program.ConsoleServer(this.#deps);
    return this.#console;
  }
}
