import { HEALTH_PORTS, QuorateError, SERVICES, type ServiceName } from "@quorate/contracts";
import { queryHealth, DEFAULT_HEALTH_BASE, healthOf, type HealthSource, type Logger } from "@quorate/runtime";
import type { FastifyInstance } from "fastify";
import { type HealthServer, startHealthServer } from "./server.ts";

export interface HealthPortsOptions {
  runDir: string;
  /** With 0, any free ports are used. */
  healthBase: number;
  /** The journal's own health. */
  own: HealthSource;
  extend: (server: FastifyInstance) => void;
}

/** A port that is taken is retried on each of this many calls, and after that only once in this many. */
const FAST_RETRIES = 15;

/** Serves the HTTP health ports of all services of this node. */
export class HealthPorts {
  readonly #options: HealthPortsOptions;
  readonly #logger: Logger;
  readonly #servers = new Map<ServiceName, HealthServer>();
  readonly #failures = new Map<ServiceName, number>();
  #inFlight: Promise<void> | null = null;

  constructor(options: HealthPortsOptions, logger: Logger) {
    this.#options = options;
    this.#logger = logger;
  }

  /**
   * Opens the ports that are not open yet. During an upgrade, a service of the previous version may still hold its
   * port.
   */
  async reconcile(): Promise<void> {
    this.#inFlight ??= this.#open().finally(() => {
      this.#inFlight = null;
    });
    await this.#inFlight;
  }

  async close(): Promise<void> {
    await this.#inFlight;
    await Promise.all([...this.#servers.values()].map((server) => server.close()));
  }

  async #open(): Promise<void> {
    const { runDir, healthBase, own, extend } = this.#options;
    for (const service of SERVICES.filter((each) => !this.#servers.has(each))) {
      const failures = this.#failures.get(service) ?? 0;
      this.#failures.set(service, failures + 1);
      if (failures > FAST_RETRIES && failures % FAST_RETRIES !== 0) continue;
      const port = healthBase === 0 ? 0 : HEALTH_PORTS[service] - DEFAULT_HEALTH_BASE + healthBase;
      const isOwn = service === "journal";
      const health = () => (isOwn ? healthOf(own) : queryHealth(runDir, service));
      try {
        const server = await startHealthServer({ service, port, health, ...(isOwn ? { extend } : {}) });
        this.#servers.set(service, server);
      } catch (error) {
        // The port is retried. The warning waits until an upgrade has had time to finish, so that it points to a
        // foreign program.
        const hint = error instanceof QuorateError ? error.hint : undefined;
        if (failures === FAST_RETRIES) this.#logger.warn({ service, hint }, (error as Error).message);
      }
    }
  }
}
