/**
 * Each service reports its health on its own Unix socket in the run directory, and the journal serves the HTTP health
 * ports of all. An HTTP server in each service would double its memory and compete with the renewal of leases.
 */
import { rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { QuorateError, type ServiceName } from "@quorate/contracts";
import { z } from "zod";
import type { Metrics } from "./metrics.ts";
import type { ServiceContext } from "../process/service-context.ts";
import { QUORATE_VERSION } from "../version.ts";

/** The result of a readiness check, with its reason. `facts` are passed through unchanged. */
const HealthAnswerSchema = z.object({
  ok: z.boolean(),
  message: z.string(),
  facts: z.record(z.string(), z.unknown()).optional(),
});
export type HealthAnswer = z.infer<typeof HealthAnswerSchema>;

const HealthSchema = z.object({
  version: z.string(),
  /** The version of Node.js. */
  runtime: z.string(),
  readiness: HealthAnswerSchema,
  /** The metrics in the Prometheus text format. */
  metrics: z.string(),
});
export type Health = z.infer<typeof HealthSchema>;

export interface HealthSource {
  metrics: Metrics;
  /**
   * Ready means that the bus is connected and the service's own condition holds. A node without quorum is still READY.
   */
  readiness: () => HealthAnswer;
}

export function healthOf({ metrics, readiness }: HealthSource): Health {
  return {
    version: QUORATE_VERSION,
    runtime: process.version,
    readiness: readiness(),
    metrics: metrics.text(),
  };
}

const ANSWER_LIMIT_MS = 1000;
const ANSWER_LIMIT_BYTES = 4_000_000;

function socketPath(runDir: string, service: ServiceName): string {
  return join(runDir, `health-${service}.sock`);
}

/**
 * Sends the service's health to each client that connects, then closes the connection. It replaces a stale socket file.
 */
export async function serveHealth(
  { service, runDir, logger }: Pick<ServiceContext, "service" | "runDir" | "logger">,
  source: HealthSource,
): Promise<{ close(): void }> {
  const path = socketPath(runDir, service);
  const server = createServer((socket) => {
    socket.on("error", () => undefined);
    try {
      socket.end(JSON.stringify(healthOf(source)));
    } catch (error) {
      // A health query must never crash a process that renews leases.
      logger.warn(
        { error: (error as Error).message },
        "a question for this service's health came to nothing",
      );
      socket.destroy();
    }
  });
  rmSync(path, { force: true });
  await new Promise<void>((resolve) => {
    server.on("error", (error) => {
      logger.warn({ error: error.message }, "this service's health cannot be asked");
      resolve();
    });
    server.listen(path, resolve);
  });
  return { close: () => server.close() };
}

/** Throws QuorateError REQUEST_TIMEOUT if the service is not running, hangs or sends an invalid answer. */
export async function queryHealth(runDir: string, service: ServiceName): Promise<Health> {
  const text = await new Promise<string>((resolve, reject) => {
    const socket = connect(socketPath(runDir, service));
    const fail = (why: string) => {
      clearTimeout(limit);
      socket.destroy();
      reject(noAnswer(service, why));
    };
    const limit = setTimeout(() => fail("it does not answer"), ANSWER_LIMIT_MS);
    let received = "";
    socket.setEncoding("utf8");
    socket.on("data", (part: string) => {
      received += part;
      if (received.length > ANSWER_LIMIT_BYTES) fail("its answer is too long");
    });
    socket.on("error", () => fail("it does not run"));
    socket.on("end", () => {
      clearTimeout(limit);
      resolve(received);
    });
  });
  const parsed = HealthSchema.safeParse(parse(text));
  if (!parsed.success) throw noAnswer(service, "its answer has an unexpected format");
  return parsed.data;
}

function noAnswer(service: ServiceName, why: string): QuorateError {
  return new QuorateError("REQUEST_TIMEOUT", `${service}: ${why}.`, `See: quorate log ${service}`);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
