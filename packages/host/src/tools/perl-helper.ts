import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import type { HostContext } from "./host-context.ts";
import { toolCommand, toolEnvironment, toolFailed, toolMissing } from "./run-tool.ts";

export interface HelperAnswer {
  readonly status: string;
  readonly text: string;
}

export interface PerlHelperOptions {
  /**
   * The Perl program. It reads lines `VERB ID ARGS…` and replies to each with `STATUS ID TEXT`; the status `failed` is
   * an error.
   */
  readonly source: string;
  readonly arguments?: readonly string[];
  /** Receives every output line first, and returns true if it handled the line as an event rather than a reply. */
  onLine?(args: readonly string[]): boolean;
  /** Called when the process has exited and its state is lost. */
  onExit?(): void;
}

interface Pending {
  resolve(answer: HelperAnswer | null): void;
  reject(error: unknown): void;
  readonly timer: NodeJS.Timeout;
}

type Child = ChildProcessByStdio<Writable, Readable, null>;

/**
 * A long-lived Perl process for what Node cannot do, driven over a pipe. The first command starts it, and the next
 * command restarts it after an exit. Unlike in a `ToolSession`, replies carry the command's id, so many commands can be
 * in flight at once.
 */
export class PerlHelper {
  readonly #context: HostContext;
  readonly #options: PerlHelperOptions;
  readonly #pending = new Map<number, Pending>();
  #child: Child | undefined;
  #sequence = 0;

  constructor(context: HostContext, options: PerlHelperOptions) {
    this.#context = context;
    this.#options = options;
  }

  get running(): boolean {
    return this.#child !== undefined;
  }

  /** The number of commands that await a reply. */
  get inFlight(): number {
    return this.#pending.size;
  }

  /**
   * Sends a command and waits for its reply. On a timeout, the verb `cancelVerb` is sent for the command and the result
   * is null. Without that verb the process is killed, so that it cannot run the command later. Throws TOOL_MISSING, or
   * the error that `toolFailed` derives from the helper's message.
   */
  command(verb: string, args: readonly string[], timeoutMs: number): Promise<HelperAnswer>;
  command(
    verb: string,
    args: readonly string[],
    timeoutMs: number,
    cancelVerb: string,
  ): Promise<HelperAnswer | null>;
  command(
    verb: string,
    args: readonly string[],
    timeoutMs: number,
    cancelVerb?: string,
  ): Promise<HelperAnswer | null> {
    return new Promise((resolve, reject) => {
      const child = this.#child ?? this.#start();
      this.#sequence += 1;
      const id = this.#sequence;
      const timer = setTimeout(() => {
        if (cancelVerb !== undefined) {
          child.stdin.write(`${cancelVerb} ${id}\n`);
          this.#settle(id)?.resolve(null);
          return;
        }
        child.kill("SIGKILL");
        this.#abandon(child, toolFailed("perl", `did not answer within ${timeoutMs} ms and was killed`));
      }, timeoutMs);
      this.#pending.set(id, { resolve, reject, timer });
      child.stdin.write(`${[verb, id, ...args].join(" ")}\n`);
    });
  }

  async close(): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    const gone = new Promise<void>((resolve) => child.once("close", () => resolve()));
    child.kill("SIGKILL");
    await gone;
  }

  #start(): Child {
    const { source, arguments: args = [] } = this.#options;
    const [file, rest] = toolCommand(this.#context, ["perl", "-e", source, ...args]);
    const child = spawn(file, rest, { stdio: ["pipe", "pipe", "ignore"], env: toolEnvironment() });
    this.#child = child;
    child.stdin.on("error", () => {});
    createInterface({ input: child.stdout }).on("line", (line) => {
      if (child === this.#child) this.#receive(line.split(" "));
    });
    child.once("error", (error: NodeJS.ErrnoException) => {
      const isMissing = error.code === "ENOENT";
      this.#abandon(child, isMissing ? toolMissing(file, error) : toolFailed("perl", error.message));
    });
    child.once("close", (exitCode) => {
      const message = `ended (exit ${exitCode ?? "by a signal"})`;
      this.#abandon(child, exitCode === 127 ? toolMissing("perl") : toolFailed("perl", message));
    });
    return child;
  }

  #receive(args: readonly string[]): void {
    if (this.#options.onLine?.(args) === true) return;
    const [status = "", id, ...rest] = args;
    const text = rest.join(" ");
    const pending = this.#settle(Number(id));
    if (status === "failed") pending?.reject(toolFailed("perl", text));
    else pending?.resolve({ status, text });
  }

  #settle(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    clearTimeout(pending?.timer);
    return pending;
  }

  #abandon(child: Child, error: unknown): void {
    if (child !== this.#child) return;
    this.#child = undefined;
    for (const id of [...this.#pending.keys()]) this.#settle(id)?.reject(error);
    this.#options.onExit?.();
  }
}
