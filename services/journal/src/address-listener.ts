import { Server } from "node:https";
import { networkInterfaces } from "node:os";
import { httpServer, limitStrangers, type Logger, readConsoleEndpoints } from "@quorate/runtime";
import type { FastifyInstance } from "fastify";
import { AddressCertificate, type KeyPair } from "./address-certificate.ts";
import type { ConsoleLoader } from "./console-loader.ts";

/** Serves the console over HTTPS on the cluster addresses that this host holds. Its API requires a login there. */
export class AddressListener {
  readonly #runDir: string;
  readonly #certificate: AddressCertificate;
  readonly #console: ConsoleLoader;
  readonly #logger: Logger;
  readonly #servers = new Map<string, FastifyInstance>();
  #current: KeyPair | null = null;
  #inFlight: Promise<void> | null = null;
  #problem = "";

  constructor(paths: { runDir: string; keysDir: string }, console: ConsoleLoader, logger: Logger) {
    this.#runDir = paths.runDir;
    this.#certificate = new AddressCertificate(paths.keysDir, (problem) =>
      logger.warn({ problem }, "a certificate cannot be served; its files will be read again"),
    );
    this.#console = console;
    this.#logger = logger;
  }

  /** Opens and closes listeners to match the addresses that this host holds. It is idempotent. */
  reconcile(): void {
    this.#inFlight ??= this.#reconcileOnce().finally(() => {
      this.#inFlight = null;
    });
  }

  async close(): Promise<void> {
    await this.#inFlight;
    await Promise.all([...this.#servers.values()].map((server) => server.close()));
  }

  async #reconcileOnce(): Promise<void> {
    const { port, addresses } = readConsoleEndpoints(this.#runDir);
    const localAddresses = port === 0 ? [] : Object.values(networkInterfaces()).flatMap((each) => each ?? []);
    const held = new Set(localAddresses.map(({ address }) => address));
    const wanted = new Set(addresses.filter((each) => held.has(each)).map((each) => `${each} ${port}`));
    for (const [endpoint, server] of this.#servers) {
      if (wanted.has(endpoint)) continue;
      this.#servers.delete(endpoint);
      await server.close();
    }
    // A node that holds no cluster address does not read the certificate files.
    const pair = wanted.size === 0 ? null : this.#certificate.load();
    if (pair === null) return;
    if (pair !== this.#current) this.#renew(pair);
    for (const endpoint of wanted) {
      if (!this.#servers.has(endpoint)) await this.#open(endpoint, pair);
    }
  }

  /** Switches to the new certificate for new connections. Existing connections stay open. */
  #renew(pair: KeyPair): void {
    this.#current = pair;
    for (const { server } of this.#servers.values()) {
      if (server instanceof Server) server.setSecureContext(pair);
    }
  }

  async #open(endpoint: string, pair: KeyPair): Promise<void> {
    const [host = "", port] = endpoint.split(" ");
    try {
      const server = await httpServer(pair);
      limitStrangers(server.server);
      this.#console.mount(server, "address");
      await server.listen({ host, port: Number(port) });
      this.#servers.set(endpoint, server);
      this.#problem = "";
    } catch (error) {
      // The next call retries, because an address that was just added may not be usable yet.
      const problem = `${endpoint}: ${(error as Error).message}`;
      if (problem !== this.#problem) this.#logger.warn({ problem }, "the console cannot be served there yet");
      this.#problem = problem;
    }
  }
}
