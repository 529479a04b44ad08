import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import {
  type Logger,
  NO_NEW_PRIVILEGES,
  readConsoleEndpoints,
  type ServiceContext,
  userDirectory,
} from "@quorate/runtime";
import type { FastifyInstance } from "fastify";
import { AddressCertificate, type KeyPair } from "./address-certificate.ts";
import type { ConsoleLoader } from "./console-loader.ts";
import { serveForwardedRequests } from "./forwarded-requests.ts";
import type { ListenerOrder } from "./listener-order.ts";

type Context = Pick<ServiceContext, "runDir" | "keysDir" | "users">;

/** Strangers reach the listener, so it gives up the node's priority, and is killed before a VM when memory runs out. */
const YIELDING = ["choom", "-n", "500", "--", "nice", "-n", "10"];
const NODE_FLAGS = ["--no-warnings", "--max-semi-space-size=1", "--max-old-space-size=96"];

/**
 * Serves the console over HTTPS on the cluster addresses that this host holds. Its API requires a login there. This process
 * opens the ports, which may be below 1024, and hands them to one without root.
 */
export class AddressListener {
  readonly #context: Context;
  readonly #certificate: AddressCertificate;
  readonly #console: ConsoleLoader;
  readonly #logger: Logger;
  #backend: FastifyInstance | null = null;
  #listener: { child: ChildProcess; endpoints: string[]; pair: KeyPair } | null = null;
  #inFlight: Promise<void> | null = null;
  #problem = "";

  constructor(context: Context, console: ConsoleLoader, logger: Logger) {
    this.#context = context;
    this.#certificate = new AddressCertificate(context.keysDir, (problem) =>
      logger.warn({ problem }, "a certificate cannot be served; its files will be read again"),
    );
    this.#console = console;
    this.#logger = logger;
  }

  /** Opens and closes ports to match the addresses that this host holds. It is idempotent. */
  reconcile(): void {
    this.#inFlight ??= this.#reconcileOnce().finally(() => {
      this.#inFlight = null;
    });
  }

  async close(): Promise<void> {
    await this.#inFlight;
    this.#stop();
    await this.#backend?.close();
  }

  async #reconcileOnce(): Promise<void> {
    const { port, addresses } = readConsoleEndpoints(this.#context.runDir);
    const localAddresses = port === 0 ? [] : Object.values(networkInterfaces()).flatMap((each) => each ?? []);
    const held = new Set(localAddresses.map(({ address }) => address));
    const wanted = addresses.filter((each) => held.has(each)).map((each) => `${each} ${port}`);
    // A node that holds no cluster address does not read the certificate files.
    const pair = wanted.length === 0 ? null : this.#certificate.load();
    if (pair === null) return this.#stop();
    const listener = this.#listener;
    const kept = listener?.endpoints.filter((each) => wanted.includes(each)) ?? [];
    if (listener !== null && (listener.pair !== pair || kept.length < listener.endpoints.length)) {
      Object.assign(listener, { pair, endpoints: kept });
      listener.child.send(orderOf(pair, kept), () => {});
    }
    for (const endpoint of wanted) if (!kept.includes(endpoint)) await this.#open(endpoint, pair);
  }

  async #open(endpoint: string, pair: KeyPair): Promise<void> {
    const [host = "", port] = endpoint.split(" ");
    try {
      const path = join(userDirectory(this.#context.runDir, "console"), "api.sock");
      this.#backend ??= await serveForwardedRequests(path, this.#console);
      // This process never reads from a client that comes before the handover.
      const server = createServer({ pauseOnConnect: true }, (socket) => socket.destroy());
      await once(server.listen(Number(port), host), "listening");
      const listener = (this.#listener ??= { child: this.#start(path), endpoints: [], pair });
      listener.endpoints.push(endpoint);
      const order = { ...orderOf(pair, listener.endpoints), added: endpoint };
      listener.child.once("close", () => server.close());
      listener.child.send(order, server, () => server.close());
      this.#problem = "";
    } catch (error) {
      // The next call retries, because an address that was just added may not be usable yet.
      const problem = `${endpoint}: ${(error as Error).message}`;
      if (problem !== this.#problem) this.#logger.warn({ problem }, "the console cannot be served there yet");
      this.#problem = problem;
    }
  }

  #start(socketPath: string): ChildProcess {
    const source = join(import.meta.dirname, "listener-main.ts");
    const file = existsSync(source) ? source : join(import.meta.dirname, "console-listener.js");
    const user = this.#context.users?.console;
    const ids = user === undefined ? [] : [String(user.uid), String(user.gid)];
    const [command, ...args] = [...NO_NEW_PRIVILEGES, ...YIELDING, process.execPath, ...NODE_FLAGS, file];
    const child = spawn(command, [...args, socketPath, ...ids], {
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      env: { PATH: process.env["PATH"] },
    });
    const ended = (how: unknown) => {
      if (this.#listener?.child !== child) return;
      this.#stop();
      this.#logger.warn({ how: String(how) }, "the console's listener has ended, and will be started again");
    };
    return child.on("error", ended).on("exit", (code, signal) => ended(signal ?? `exit ${code}`));
  }

  #stop(): void {
    this.#listener?.child.kill("SIGKILL");
    this.#listener = null;
  }
}

function orderOf({ cert, key }: KeyPair, endpoints: readonly string[]): ListenerOrder {
  return { pair: { cert: cert.toString(), key: key.toString() }, endpoints };
}
