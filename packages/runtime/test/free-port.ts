import { once } from "node:events";
import { createServer } from "node:net";

const FIRST_PORT = 10_000;
const PORTS_PER_WORKER = 1000;
const WORKERS = 20;

const handedOut = new Set<number>();

/**
 * Returns a free port of 127.0.0.1. Nothing may take it before the caller listens, because nats-server reports a taken
 * route port only after "ready". So each port is handed out once per process, each test worker has its own range, and
 * all ranges lie below the kernel's ephemeral ports (32768 and up).
 */
export async function freePort(): Promise<number> {
  const worker = Number(process.env["VITEST_POOL_ID"] ?? 0) % WORKERS;
  for (;;) {
    const port = FIRST_PORT + worker * PORTS_PER_WORKER + Math.floor(Math.random() * PORTS_PER_WORKER);
    if (handedOut.has(port)) continue;
    handedOut.add(port);
    const server = createServer();
    server.listen(port, "127.0.0.1");
    const isFree = await once(server, "listening").then(
      () => true,
      () => false,
    );
    if (!isFree) continue;
    server.close();
    await once(server, "close");
    return port;
  }
}
