/** Serves the page as a node does, and streams the events that the benchmark provides. */
import { existsSync, readFileSync } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { extname, join } from "node:path";

const PAGE = join(import.meta.dirname, "../dist");
const TYPES: Record<string, string> = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css" };

export class Feed {
  readonly #server: Server;
  /** The canned API responses, by request. Other requests get no data. */
  readonly #answers: Readonly<Record<string, unknown>>;
  readonly #greeting: () => readonly (readonly [event: string, data: unknown])[];
  #stream: ServerResponse | null = null;

  constructor(
    answers: Readonly<Record<string, unknown>>,
    greeting: () => readonly (readonly [event: string, data: unknown])[],
  ) {
    this.#answers = answers;
    this.#greeting = greeting;
    this.#server = createServer((request, response) => this.#answer(request.url ?? "/", response));
  }

  async listen(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  /** Resolves when the stream can take more data. */
  async send(event: string, data: unknown): Promise<void> {
    const stream = this.#stream;
    if (stream === null || stream.destroyed) throw new Error("no page listens");
    if (stream.write(`event: ${event}\ndata: ${JSON.stringify(data)}\n\n`)) return;
    await new Promise<void>((resolve) => {
      const goOn = () => {
        stream.off("drain", goOn).off("close", goOn);
        resolve();
      };
      stream.on("drain", goOn).on("close", goOn);
    });
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #answer(url: string, response: ServerResponse): void {
    const path = url.replace(/\?.*$/s, "");
    if (path === "/api/v1/stream") {
      this.#stream = response.writeHead(200, { "content-type": "text/event-stream" });
      for (const [event, data] of this.#greeting()) void this.send(event, data);
      return;
    }
    const question = path.replace("/api/v1/", "");
    if (question in this.#answers) {
      response.setHeader("content-type", "application/json").end(JSON.stringify(this.#answers[question]));
      return;
    }
    const file = join(PAGE, path === "/" ? "index.html" : path.slice(1).replaceAll("/", ""));
    if (!existsSync(file)) return void response.writeHead(404).end("{}");
    response.setHeader("content-type", TYPES[extname(file)] ?? "image/svg+xml").end(readFileSync(file));
  }
}
