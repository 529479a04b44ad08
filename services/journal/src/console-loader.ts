import { existsSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Decision, DEFINITION_LIMIT_BYTES } from "@quorate/contracts";
import type { FastifyInstance } from "fastify";
import type { ListenerKind, Console, ConsoleDeps } from "@quorate/console-server";

/** The console's entry point, relative to this file: in the bundle, and in a checkout that is not built. */
const PROGRAMS = ["console.js", "console-main.ts"];

/** This fits a VM's definition even if JSON escapes each of its characters as two. */
const BODY_BYTES_LIMIT = 2 * DEFINITION_LIMIT_BYTES + 1024;

/** Routes requests to the console, and loads the console's code only when the first one arrives. */
export class ConsoleLoader {
  readonly #deps: ConsoleDeps;
  #console: Console | null = null;
  #loading: Promise<Console> | null = null;

  constructor(deps: ConsoleDeps) {
    this.#deps = deps;
  }

  /** Registers the console as the handler of every path that has no other route on the server. */
  mount(server: FastifyInstance, listener: ListenerKind): void {
    server.route({
      url: "/*",
      method: ["GET", "POST", "DELETE"],
      exposeHeadRoute: false,
      bodyLimit: BODY_BYTES_LIMIT,
      // This handles the requests that fastify itself rejects: a body that is too large or is not JSON.
      errorHandler: (error, _request, reply) => {
        const { statusCode: code = 500 } = error;
        if (code >= 500) return void reply.send(error);
        const hint =
          code === 413
            ? `A request may have ${BODY_BYTES_LIMIT} bytes at most.`
            : "Send a smaller request, as JSON.";
        void reply.code(code).send({ error: { code: "USAGE", message: error.message, hint } });
      },
      handler: async (request, reply) => (await this.#loaded()).answer(request, reply, listener),
    });
  }

  onDecision(decision: Decision): void {
    this.#console?.hear(decision);
  }

  async close(): Promise<void> {
    await this.#console?.close();
  }

  #loaded(): Promise<Console> {
    // The file may be missing briefly during an upgrade, so a failed load is retried with the next request.
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = null;
      throw error;
    });
    return this.#loading;
  }

  async #load(): Promise<Console> {
    const files = PROGRAMS.map((name) => join(import.meta.dirname, name));
    const file = files.find((path) => existsSync(path)) ?? files[0] ?? "";
    const program = (await import(pathToFileURL(file).href)) as { Console: typeof Console };
    this.#console = new program.Console(this.#deps);
    return this.#console;
  }
}
