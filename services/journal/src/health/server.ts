import { QuorateError, type ServiceName } from "@quorate/contracts";
import { type Health, Metrics } from "@quorate/runtime";
import type { FastifyInstance } from "fastify";
import { httpServer } from "../http-server.ts";

export interface HealthServerOptions {
  service: ServiceName;
  /** With 0, any free port is used. */
  port: number;
  /** Throws if the service does not answer, in which case it counts as not live. */
  health: () => Health | Promise<Health>;
  /** Registers further routes on this port. */
  extend?: (server: FastifyInstance) => void;
}

export interface HealthServer {
  readonly port: number;
  close(): Promise<void>;
}

const HOST = "127.0.0.1";

/**
 * Serves /livez, /readyz (200 or 503, JSON with a message), /metrics (Prometheus text) and /version.
 * Throws QuorateError PORT_TAKEN naming the port.
 */
export async function startHealthServer(options: HealthServerOptions): Promise<HealthServer> {
  const { service, health } = options;
  const server = httpServer();
  server.get("/livez", async () => {
    await health();
    return { ok: true, message: "the loop answers" };
  });
  server.get("/readyz", async (_request, reply) => {
    const { readiness } = await health();
    return reply.code(readiness.ok ? 200 : 503).send(readiness);
  });
  server.get("/metrics", async (_request, reply) => {
    const { metrics } = await health();
    return reply.header("content-type", Metrics.contentType).send(metrics);
  });
  server.get("/version", async () => {
    const { version, runtime } = await health();
    return { service, version, node: runtime };
  });
  server.setErrorHandler((error, _request, reply) => {
    if (!(error instanceof QuorateError)) return void reply.send(error);
    void reply.code(503).send({ ok: false, message: error.message });
  });
  options.extend?.(server);
  try {
    await server.listen({ host: HOST, port: options.port });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    throw new QuorateError(
      "PORT_TAKEN",
      `${service}: another program listens on ${HOST} port ${options.port}.`,
      `Find it with: ss -ltnp 'sport = :${options.port}'. Stop it, or give Quorate other ports with --health-base.`,
      { cause: error },
    );
  }
  const address = server.server.address();
  return {
    port: typeof address === "object" && address !== null ? address.port : options.port,
    close: () => server.close(),
  };
}
