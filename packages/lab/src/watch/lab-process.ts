/** A program of the lab that looks at something from outside: how it is started, read and ended. */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { QuorateError } from "@quorate/contracts";
import { tryCommand } from "../command.ts";
import { markedEnvironment } from "../switch.ts";
import type { ObservedNetwork } from "./observed-network.ts";

/** Who takes its standard output: by lines, or as it comes. */
export type Reader = { onLine: (line: string) => void } | { onData: (chunk: Buffer) => void };

export class LabProcess {
  readonly #child: ChildProcess;
  readonly #ended: Promise<void>;
  #said = "";
  #isStopping = false;
  #failure: string | null = null;

  private constructor(child: ChildProcess, name: string) {
    this.#child = child;
    child.stdin?.on("error", () => {});
    child.stderr?.on("data", (chunk: Buffer) => {
      this.#said = (this.#said + chunk.toString()).slice(-2000);
    });
    child.once("error", (error) => {
      this.#failure ??= `${name}: ${error.message}`;
    });
    this.#ended = new Promise((resolve) => {
      child.once("close", (code, signal) => {
        if (!this.#isStopping) this.#failure ??= `${name} ended (${code ?? signal}): ${this.#said.trim()}`;
        resolve();
      });
    });
  }

  /** Resolves as soon as a line of stdout, or what stderr said so far, is as `ready`; without it at once. */
  static async start(
    { place }: Pick<ObservedNetwork, "place">,
    argv: readonly string[],
    reader: Reader,
    ready?: RegExp,
  ): Promise<LabProcess> {
    // With us it ends, however we do: a capture that sees no frame would not notice.
    const child = spawn("setpriv", ["--pdeathsig", "KILL", ...argv], {
      env: { ...markedEnvironment(place.runDir), LANG: "C.UTF-8" },
    });
    const started = new LabProcess(child, argv.join(" "));
    await new Promise<void>((resolve, reject) => {
      const look = (text: string) => {
        if (ready?.test(text) !== false) resolve();
      };
      if ("onData" in reader) child.stdout.on("data", reader.onData);
      else {
        createInterface({ input: child.stdout }).on("line", (line) => {
          reader.onLine(line);
          look(line);
        });
      }
      child.stderr.on("data", () => look(started.#said));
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

  /** Why it ended by itself; null while all is well. */
  get failure(): string | null {
    return this.#failure;
  }

  /** Lets it stand still until the returned function is called. */
  pause(): () => void {
    this.#child.kill("SIGSTOP");
    return () => this.#child.kill("SIGCONT");
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#child.stdin?.end();
    this.#child.kill("SIGTERM");
    // One that stands still would not notice.
    this.#child.kill("SIGCONT");
    await this.#ended;
  }
}

/** What watches must not stand still when all cores are busy; empty without the right to it. */
export async function realTimePrefix(priority = 10): Promise<string[]> {
  const prefix = ["chrt", "--fifo", String(priority)];
  const result = await tryCommand([...prefix, "true"]).catch(() => null);
  return result?.code === 0 ? prefix : [];
}
