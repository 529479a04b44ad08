import { type SerialQueue, serialQueue } from "@quorate/contracts/jobs";
import type { HostContext } from "../../tools/host-context.ts";
import { runTool, toolFailed, type ToolResult } from "../../tools/run-tool.ts";

/** How long a killed tool may take to exit. */
const EXIT_MS = 500;

/**
 * Like `runTool`, but does not wait for a killed tool. A process that waits for a dead path cannot exit until the kernel
 * gives the request up, and with multipath's queue_if_no_path it never does.
 */
export function runOnSan(
  host: HostContext,
  command: readonly string[],
  timeoutMs: number,
): Promise<ToolResult> {
  return new Promise((resolve, reject) => {
    const cancel = new AbortController();
    const stuck = () => {
      // The tool may still be waiting for its turn, and must not act after its caller has given up.
      cancel.abort();
      reject(toolFailed(command[0] ?? "?", `the SAN did not answer within ${timeoutMs} ms`));
    };
    const timer = setTimeout(stuck, timeoutMs + EXIT_MS);
    const limits = { timeoutMs, outputLimitBytes: 16 * 1024 ** 2 };
    void runTool(host, command, { ...limits, signal: cancel.signal, isLowPriority: true })
      .then(resolve, reject)
      .finally(() => clearTimeout(timer));
  });
}

export async function runOnSanOrThrow(
  host: HostContext,
  command: readonly string[],
  timeoutMs: number,
): Promise<string> {
  const { exitCode, output, errorOutput } = await runOnSan(host, command, timeoutMs);
  if (exitCode !== 0) throw toolFailed(command[0] ?? "?", errorOutput || output);
  return output;
}

/** Runs the actions of one key one at a time. */
export class KeyedQueue {
  readonly #queues = new Map<string, SerialQueue>();

  run<Result>(key: string, act: () => Promise<Result>): Promise<Result> {
    const enqueue = this.#queues.get(key) ?? serialQueue();
    this.#queues.set(key, enqueue);
    return enqueue(act);
  }
}
