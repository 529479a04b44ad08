import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { toolEnvironment, toolFailed, toolMissing } from "../tools/run-tool.ts";

const READY_TIMEOUT_MS = 30_000;
const END_TIMEOUT_MS = 5000;

/** The self-test's processes. Each ends with its standard input, so none outlives this process, however that ends. */
export class Helpers {
  readonly #ends: (() => Promise<unknown>)[] = [];

  /** Resolves when the process has printed "ready". Throws QuorateError. */
  start(
    [tool = "", ...args]: readonly string[],
    onLine: (line: string) => void = () => {},
  ): Promise<{ pid: number; errors(): string }> {
    // Ctrl-C must not reach a helper that has something to clean up.
    const child = spawn(tool, args, { env: toolEnvironment(), detached: true, cwd: "/" });
    let errors = "";
    child.stderr.setEncoding("utf8").on("data", (text: string) => (errors += text));
    const closed = new Promise((resolve) => child.on("close", resolve));
    this.#ends.push(() => {
      child.stdin.destroy();
      return Promise.race([closed, delay(END_TIMEOUT_MS, undefined, { ref: false })]);
    });
    return new Promise((resolve, reject) => {
      setTimeout(
        () => reject(toolFailed(tool, `no answer within ${READY_TIMEOUT_MS / 1000} s`)),
        READY_TIMEOUT_MS,
      ).unref();
      child.on("error", (error) => reject(toolMissing(tool, error)));
      child.on("close", () => reject(toolFailed(tool, errors)));
      createInterface({ input: child.stdout }).on("line", (line) => {
        if (line.endsWith("ready")) resolve({ pid: child.pid ?? 0, errors: () => errors.trim() });
        else onLine(line);
      });
    });
  }

  /** The last helper ends first, because it may use the namespace of an earlier one. */
  async close(): Promise<void> {
    for (const end of this.#ends.splice(0).reverse()) await end();
  }
}
