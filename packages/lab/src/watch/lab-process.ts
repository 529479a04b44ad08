/** Starts, reads and stops a helper program that observes the lab, such as a probe or a capture. */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { QuorateError } from "@quorate/contracts";
import { tryCommand } from "../command.ts";
import { markedEnvironment } from "../switch.ts";
import type { ObservedNetwork } from "./observed-network.ts";

/** The consumer of a process's stdout, either by line or as raw chunks. */
export type Reader = { onLine: (line: string) => void } | { onData: (chunk: Buffer) => void };

export class LabProcess {
  readonly #child: ChildProcess;
  readonly #ended: Promise<void>;
  #stderrTail = "";
  #isStopping = false;
  #failure: string | null = null;

  private constructor(child: ChildProcess, name: string) {
    this.#child = child;
    child.stdin?.on("error", () => {});
    child.stderr?.on("data", (chunk: Buffer) => {
      this.#stderrTail = (this.#stderrTail + chunk.toString()).slice(-2000);
    });
    child.once("error", (error) => {
      this.#failure ??= `${name}: ${error.message}`;
    });
    this.#ended = new Promise((resolve) => {
      child.once("close", (code, signal) => {
        if (!this.#isStopping)
          this.#failure ??= `${name} ended (${code ?? signal}): ${this.#stderrTail.trim()}`;
        resolve();
      });
    });
  }

  /** Resolves when a line of stdout, or the stderr so far, matches `ready`. Without `ready` it resolves at once. */
  static async start(
    { place }: Pick<ObservedNetwork, "place">,
    argv: readonly string[],
    reader: Reader,
    ready?: RegExp,
  ): Promise<LabProcess> {
    // The kernel kills the child when this process exits. An idle capture would not notice the closed pipe.
    const child = spawn("setpriv", ["--pdeathsig", "KILL", ...argv], {
      env: { ...markedEnvironment(place.runDir), LANG: "C.UTF-8" },
    });
    const started = new LabProcess(child, argv.join(" "));
    await new Promise<void>((resolve, reject) => {
      const checkReady = (text: string) => {
        if (ready?.test(text) !== false) resolve();
      };
      if ("onData" in reader) child.stdout.on("data", reader.onData);
      else {
        createInterface({ input: child.stdout }).on("line", (line) => {
          reader.onLine(line);
          checkReady(line);
        });
      }
      child.stderr.on("data", () => checkReady(started.#stderrTail));
      if (ready === undefined) resolve();
      const hint = "Is the lab up, and all installed?";
      void started.#ended.then(() =>
        reject(new QuorateError("TOOL_FAILED", started.failure ?? "ended", hint)),
      );
    });
    return started;
  }

  write(text: string): void {
    this.#child.stdin?.write(text);
  }

  /** Why the process exited unexpectedly, or null if it has not. */
  get failure(): string | null {
    return this.#failure;
  }

  /** Suspends the process until the returned function is called. */
  pause(): () => void {
    this.#child.kill("SIGSTOP");
    return () => this.#child.kill("SIGCONT");
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#child.stdin?.end();
    this.#child.kill("SIGTERM");
    // A suspended process would not handle SIGTERM.
    this.#child.kill("SIGCONT");
    await this.#ended;
  }
}

/**
 * A command prefix for real-time scheduling, so that a probe runs even when all cores are busy. It is empty if that is
 * not permitted.
 */
export async function realTimePrefix(priority = 10): Promise<string[]> {
  const prefix = ["chrt", "--fifo", String(priority)];
  const result = await tryCommand([...prefix, "true"]).catch(() => null);
  return result?.code === 0 ? prefix : [];
}
