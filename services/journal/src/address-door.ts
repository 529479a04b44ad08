import { Server } from "node:https";
import { networkInterfaces } from "node:os";
import { type Logger, readConsolePlace } from "@quorate/runtime";
import type { FastifyInstance } from "fastify";
import { AddressCertificate, type KeyPair } from "./address-certificate.ts";
import type { ConsoleDoor } from "./console-door.ts";
import { httpServer } from "./http-server.ts";

/** The console on the cluster addresses, on whichever host holds them: by HTTPS, for who is logged in. */
export class AddressDoor {
  readonly #runDir: string;
  readonly #certificate: AddressCertificate;
  readonly #console: ConsoleDoor;
  readonly #logger: Logger;
  readonly #servers = new Map<string, FastifyInstance>();
  #shown: KeyPair | null = null;
  #looking: Promise<void> | null = null;
  #problem = "";

  constructor(places: { runDir: string; keysDir: string }, console: ConsoleDoor, logger: Logger) {
    this.#runDir = places.runDir;
    this.#certificate = new AddressCertificate(places.keysDir, (problem) =>
      logger.warn({ problem }, "a certificate cannot be shown as it is; its files are looked at again"),
    );
    this.#console = console;
    this.#logger = logger;
  }

  /** Level-triggered: what should be served and is not is begun, and the other way round. */
  look(): void {
    this.#looking ??= this.#compare().finally(() => {
      this.#looking = null;
    });
  }

  async close(): Promise<void> {
    await this.#looking;
    await Promise.all([...this.#servers.values()].map((server) => server.close()));
  }

  async #compare(): Promise<void> {
    const { port, addresses } = readConsolePlace(this.#runDir);
    const here = port === 0 ? [] : Object.values(networkInterfaces()).flatMap((each) => each ?? []);
    const held = new Set(here.map(({ address }) => address));
    const wanted = new Set(addresses.filter((each) => held.has(each)).map((each) => `${each} ${port}`));
    for (const [place, server] of this.#servers) {
      if (wanted.has(place)) continue;
      this.#servers.delete(place);
      await server.close();
    }
    // A node that holds none of them reads no files for it.
    const pair = wanted.size === 0 ? null : this.#certificate.look();
    if (pair === null) return;
    if (pair !== this.#shown) this.#renew(pair);
    for (const place of wanted) {
      if (!this.#servers.has(place)) await this.#open(place, pair);
    }
  }

  /** Who is connected stays so; who comes is shown the new certificate. */
  #renew(pair: KeyPair): void {
    this.#shown = pair;
    for (const { server } of this.#servers.values()) {
      if (server instanceof Server) server.setSecureContext(pair);
    }
  }

  async #open(place: string, pair: KeyPair): Promise<void> {
    const [host = "", port] = place.split(" ");
    try {
      const server = httpServer(pair);
      this.#console.open(server, "address");
      await server.listen({ host, port: Number(port) });
      this.#servers.set(place, server);
      this.#problem = "";
    } catch (error) {
      // It is tried again at the next look; an address that has just come may not be ready.
      const problem = `${place}: ${(error as Error).message}`;
      if (problem !== this.#problem) this.#logger.warn({ problem }, "the console cannot be served there yet");
      this.#problem = problem;
    }
  }
}
