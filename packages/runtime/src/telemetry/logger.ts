import { fstatSync } from "node:fs";
import type { NodeId } from "@quorate/contracts";
import { type Logger, pino } from "pino";
import { reportTime } from "./report-queue.ts";
import { LogOutput } from "./log-output.ts";

export type { Logger } from "pino";

export const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal", "silent"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/**
 * Creates a logger that writes JSON lines to stdout, with `level` (as a label), `time` (ISO 8601, UTC), `service`,
 * `node`, `message` and further fields. Buffered lines are flushed when the process exits by itself. A line that cannot
 * be written is dropped, and the loss is reported with the next line that can.
 */
export function createLogger(options: { service: string; node: NodeId; level?: LogLevel }): Logger {
  const base = { service: options.service, node: options.node };
  const lostLine = (count: number, why: string) => {
    const message = `${count} log lines before this one could not be written (${why}).`;
    return `${JSON.stringify({ level: "warn", time: new Date().toISOString(), ...base, message })}\n`;
  };
  return pino(
    {
      level: options.level ?? "info",
      base,
      messageKey: "message",
      timestamp: () => `,"time":"${new Date(reportTime().wallMs).toISOString()}"`,
      formatters: { level: (label) => ({ level: label }) },
    },
    destinationOf(new LogOutput(1, lostLine)),
  );
}

/** If stdout is a file, it is written asynchronously, because its disk may hang. */
function destinationOf(output: LogOutput): { write(line: string): void } {
  if (!fstatSync(1).isFile()) return output;
  let isUsed = false;
  return {
    write(line) {
      if (!isUsed) process.once("exit", () => output.flush());
      isUsed = true;
      output.writeAsync(line);
    },
  };
}

/** Allows one log line per `perMs` and counts the rest. It is for messages that can repeat without end. */
export class RateLimit {
  readonly #perMs: number;
  #nextMs = 0;
  #suppressed = 0;

  constructor(perMs: number) {
    this.#perMs = perMs;
  }

  /**
   * Returns null if the caller should not log now. Otherwise returns how many lines were suppressed since the last one.
   */
  pass(): number | null {
    const nowMs = performance.now();
    if (nowMs < this.#nextMs) {
      this.#suppressed += 1;
      return null;
    }
    this.#nextMs = nowMs + this.#perMs;
    const suppressed = this.#suppressed;
    this.#suppressed = 0;
    return suppressed;
  }
}
