import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import type { Reason } from "@quorate/contracts";
import { serialQueue } from "@quorate/contracts/jobs";

const JOURNALD_SOCKET = "/run/systemd/journal/socket";
const WAITING_LIMIT = 1000;
const LOGGER_LIMIT_MS = 5000;
const DRAIN_LIMIT_MS = 1000;
const AUTHPRIV_FACILITY = 10;
/** journald's rate limit counts a unit's warnings apart from its ordinary output, which therefore cannot use it up. */
const WARNING_PRIORITY = 4;

/**
 * Copies audit records to journald, if it runs. Node cannot send to its datagram socket, so util-linux's `logger` does,
 * one at a time. The callers limit how many records a user can cause.
 */
export class JournaldCopy {
  readonly #onProblem: (problem: string) => void;
  readonly #enqueue = serialQueue();
  #waiting = 0;

  constructor(onProblem: (problem: string) => void) {
    this.#onProblem = onProblem;
  }

  send(record: Reason): void {
    if (!existsSync(JOURNALD_SOCKET)) return;
    if (this.#waiting >= WAITING_LIMIT) return this.#onProblem(`${WAITING_LIMIT} records are waiting`);
    this.#waiting += 1;
    void this.#enqueue(() => runLogger(journaldEntry(record)))
      .catch((error: unknown) => this.#onProblem(String(error)))
      .finally(() => (this.#waiting -= 1));
  }

  /** Waits for the records that were sent so far, but not for a journald that hangs. */
  async drained(): Promise<void> {
    await new Promise<void>((resolve) => {
      const limit = setTimeout(resolve, DRAIN_LIMIT_MS);
      void this.#enqueue(() => resolve(clearTimeout(limit)));
    });
  }
}

/** Each line is a field, so no value may contain a line break. */
function journaldEntry({ code, message, facts = {} }: Reason): string {
  const own = Object.entries({ code, ...facts }).flatMap(([key, value]) =>
    value === null ? [] : `QUORATE_${key.replaceAll(/[A-Z]/g, "_$&").toUpperCase()}=${value}`,
  );
  return [
    `MESSAGE=${message}`,
    `PRIORITY=${WARNING_PRIORITY}`,
    "SYSLOG_IDENTIFIER=quorate-audit",
    `SYSLOG_FACILITY=${AUTHPRIV_FACILITY}`,
    ...own,
  ]
    .map((line) => `${line.replaceAll(/\p{Cc}/gu, " ")}\n`)
    .join("");
}

function runLogger(entry: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const options = { timeout: LOGGER_LIMIT_MS };
    const child = execFile("logger", ["--journald"], options, (error) =>
      error === null ? resolve() : reject(new Error(error.message)),
    );
    // The callback reports a program that is missing or has ended.
    child.stdin?.on("error", () => undefined).end(entry);
  });
}
