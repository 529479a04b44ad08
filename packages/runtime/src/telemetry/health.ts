/** Each service answers its own health port, so that a probe depends on no other process. */
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { HEALTH_PORTS, type ServiceName } from "@quorate/contracts";
import type { FastifyInstance } from "fastify";
import { DEFAULT_HEALTH_BASE, type ServiceContext } from "../process/service-context.ts";
import { QUORATE_VERSION } from "../version.ts";
import { limitConnections, limitStrangers } from "./connection-limits.ts";
import { httpServer, pause } from "./http-server.ts";
import { Metrics } from "./metrics.ts";

/** The result of a readiness check, with its reason. `facts` are passed through unchanged. */
export interface HealthAnswer {
  ok: boolean;
  message: string;
  facts?: Record<string, unknown>;
}

export interface HealthOptions {
  metrics: Metrics;
  /**
   * Ready means that the bus is connected and the service's own condition holds. A node without quorum is still READY.
   */
  readiness: () => HealthAnswer;
  /** Registers further routes on the port. */
  extend?: (server: FastifyInstance) => void;
  /** How long to wait before loading the HTTP server. A service on which no lease depends passes 0. */
  delayMs?: number;
}

export interface HealthPort {
  /** Resolves with the port once it is open, or with null if `close` came first. It never rejects. */
  readonly opened: Promise<number | null>;
  close(): Promise<void>;
}

type HealthContext = Pick<ServiceContext, "service" | "healthBase" | "logger">;

const HOST = "127.0.0.1";
/** A restarted service has renewed its lease by then, so loading the HTTP server does not compete with that. */
const DELAY_MS = 500;
const RETRY_MS = 2000;
/** However many scrapes arrive, the metrics are collected at most once in this time. */
const METRICS_MAX_AGE_MS = 100;

/** With a base of 0 the result is 0, which stands for any free port. */
export function healthPortOf(service: ServiceName, healthBase: number): number {
  return healthBase === 0 ? 0 : HEALTH_PORTS[service] - DEFAULT_HEALTH_BASE + healthBase;
}

/**
 * Serves /livez, /readyz (200 or 503, JSON with a message), /metrics (Prometheus text) and /version. It returns at once
 * and opens the port in the background. A port that cannot be opened is logged and retried, and never stops the service.
 */
export function serveHealth(context: HealthContext, options: HealthOptions): HealthPort {
  const { service, healthBase, logger } = context;
  const port = healthPortOf(service, healthBase);
  const closing = new AbortController();
  const waited = (ms: number) => sleep(ms, true, { signal: closing.signal }).catch(() => false);
  let server: FastifyInstance | undefined;

  const open = async (): Promise<number | null> => {
    let reported: string | undefined;
    for (let waitMs = options.delayMs ?? DELAY_MS; await waited(waitMs); waitMs = RETRY_MS) {
      try {
        server ??= await healthServer(service, options);
        await server.listen({ host: HOST, port });
        if (reported !== undefined) logger.info({ port }, `The health port ${port} is open now.`);
        return (server.server.address() as AddressInfo).port;
      } catch (error) {
        const { message, ...fields } = problemOf(error as NodeJS.ErrnoException, port);
        if (message !== reported) logger.warn({ ...fields, port }, message);
        reported = message;
      }
    }
    return null;
  };
  const opened = open();
  return {
    opened,
    async close() {
      closing.abort();
      await opened;
      await server?.close();
    },
  };
}

async function healthServer(service: ServiceName, options: HealthOptions): Promise<FastifyInstance> {
  const { metrics, readiness, extend } = options;
  const server = await httpServer();
  if (extend === undefined) limitClients(server.server);
  else limitStrangers(server.server);
  let scrape = { atMs: -Infinity, text: "" };
  server.get("/livez", () => ({ ok: true, message: "the loop answers" }));
  server.get("/readyz", (_request, reply) => {
    const answer = readiness();
    return reply.code(answer.ok ? 200 : 503).send(answer);
  });
  server.get("/metrics", (_request, reply) => {
    if (performance.now() - scrape.atMs > METRICS_MAX_AGE_MS)
      scrape = { text: metrics.text(), atMs: performance.now() };
    return reply.type(Metrics.contentType).send(scrape.text);
  });
  server.get("/version", () => ({ service, version: QUORATE_VERSION, node: process.version }));
  extend?.(server);
  await pause();
  return server;
}

/** Pipelined requests are handled with no timer running between them, so a connection gets only one. */
function limitClients(server: Server): void {
  limitConnections(server);
  server.maxRequestsPerSocket = 1;
  server.on("dropRequest", (_request, socket) => socket.destroy());
}

function problemOf(
  error: NodeJS.ErrnoException,
  port: number,
): { message: string; code?: string; hint?: string } {
  const outcome = "The service works without its health port, and keeps trying to open it.";
  if (error.code !== "EADDRINUSE")
    return { message: `Port ${port} cannot be opened: ${error.message}. ${outcome}` };
  return {
    code: "PORT_TAKEN",
    message: `Another program listens on ${HOST} port ${port}. ${outcome}`,
    hint: `Find it with: ss -ltnp 'sport = :${port}'. Stop it, or give Quorate other ports with --health-base.`,
  };
}
