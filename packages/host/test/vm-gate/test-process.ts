import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";

type Child = ChildProcessByStdio<Writable, Readable, null>;

/** A child process of a test, which takes commands and prints lines that the test can wait for. */
export class TestProcess {
  readonly #child: Child;
  readonly #closed: Promise<unknown>;
  readonly #lines: string[] = [];
  readonly #listeners = new Set<() => void>();

  constructor(command: readonly string[]) {
    const [file = "", ...rest] = command;
    this.#child = spawn(file, rest, { stdio: ["pipe", "pipe", "inherit"] });
    this.#child.stdin.on("error", () => {});
    this.#closed = new Promise((resolve) => this.#child.once("close", resolve));
    createInterface({ input: this.#child.stdout }).on("line", (line) => {
      this.#lines.push(line);
      for (const listener of [...this.#listeners]) listener();
    });
  }

  get outputLines(): readonly string[] {
    return this.#lines;
  }

  /** The pid of the program itself, because nsenter and setpriv exec it. */
  get pid(): number {
    return this.#child.pid ?? 0;
  }

  sendCommand(line: string): void {
    this.#child.stdin.write(`${line}\n`);
  }

  /** Waits for the first output line with this prefix. */
  async waitForLine(start: string): Promise<string> {
    for (;;) {
      const line = this.#lines.find((each) => each.startsWith(start));
      if (line !== undefined) return line;
      await new Promise<void>((resolve) => {
        const listener = (): void => {
          this.#listeners.delete(listener);
          resolve();
        };
        this.#listeners.add(listener);
      });
    }
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.closed();
  }

  /** Resolves when the process has exited and all its output has been read. */
  closed(): Promise<unknown> {
    return this.#closed;
  }
}
