/**
 * Tails the nodes' logs from outside and emits each decision with its code, facts and time. All lab hosts share one
 * wall clock.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { readPart } from "../failure.ts";
import { hostDir } from "../host.ts";
import type { Lab } from "../lab.ts";
import { orNull, parseOrNull } from "../or-null.ts";
import { Listeners } from "./listeners.ts";

const LOGS = ["quorum-evaluator.log", "failover-actuator.log"];
const POLL_MS = 10;
const MAX_READ_BYTES = 1024 * 1024;

const LineSchema = z.looseObject({ time: z.iso.datetime(), code: z.string(), message: z.string() });

export type Decision = {
  host: number;
  atMs: number;
  code: string;
  message: string;
  facts: Readonly<Record<string, unknown>>;
};

type Followed = { host: number; path: string; offset: number; rest: string };

export class DecisionLog extends Listeners<Decision> {
  readonly #timer: NodeJS.Timeout;

  /** Emits only the decisions logged from now on. */
  constructor(lab: Lab) {
    super();
    const record = lab.record();
    const files = record.hosts.flatMap(({ id }) =>
      LOGS.map((name) => {
        const path = join(hostDir(record, id), "state/log", name);
        return { host: id, path, offset: sizeOf(path) ?? 0, rest: "" };
      }),
    );
    this.#timer = setInterval(() => files.forEach((file) => this.#readNewLines(file)), POLL_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #readNewLines(file: Followed): void {
    const size = sizeOf(file.path);
    if (size === undefined) return;
    // The log was truncated because it had grown too large.
    if (size < file.offset) file.offset = 0;
    const bytes = orNull(() =>
      readPart(file.path, file.offset, Math.min(MAX_READ_BYTES, size - file.offset)),
    );
    file.offset += bytes?.length ?? 0;
    const lines = `${file.rest}${bytes ?? ""}`.split("\n");
    file.rest = lines.pop() ?? "";
    for (const decision of lines.flatMap((line) => parseDecision(file.host, line) ?? [])) this.emit(decision);
  }
}

/** Returns null for a log line that is not a decision. */
export function parseDecision(host: number, line: string): Decision | null {
  const parsed = parseOrNull(LineSchema, line);
  if (parsed === null) return null;
  const { time, code, message, ...facts } = parsed;
  return { host, atMs: Date.parse(time), code, message, facts };
}

/** Returns undefined if the log does not exist, as before the host's first boot. */
function sizeOf(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.size;
}
