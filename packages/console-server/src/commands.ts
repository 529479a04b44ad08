import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Action, DEFINITION_FILE, isForced } from "./actions/actions.ts";
import { type ConsoleRole, type Issuer, ISSUER_VARIABLE, QuorateError } from "@quorate/contracts";

/** The limit on concurrent commands of each role, so that none waits for another's. Each is a process of about 60 MB. */
const MAX_CONCURRENT_COMMANDS = 4;

/** Commands that wait for a guest's shutdown must not lock out those that end that wait. */
export function commandLimitOf(action: Action): number {
  return MAX_CONCURRENT_COMMANDS + (isForced(action) || action.action === "vm.start" ? 2 : 0);
}

export interface CommandResult {
  exitCode: number;
  stdout: string;
}

/** Runs the `quorate` CLI on this node, so that an action in the console does exactly what the typed command does. */
export class Commands {
  readonly #pathOptions: readonly string[];
  readonly #runDir: string;
  readonly #running = new Map<ConsoleRole, number>();

  constructor({ runDir, stateDir }: { runDir: string; stateDir: string }) {
    this.#runDir = runDir;
    this.#pathOptions = ["--run-dir", runDir, "--state-dir", stateDir];
  }

  /** Throws QuorateError ALREADY_RUNNING if too many commands are running. */
  assertBelowLimit(role: ConsoleRole, limit = MAX_CONCURRENT_COMMANDS): void {
    if ((this.#running.get(role) ?? 0) < limit) return;
    const hint = "Wait until one of them has ended.";
    throw new QuorateError("ALREADY_RUNNING", `${limit} commands of the console are running already.`, hint);
  }

  /**
   * `onText` receives the command's stdout and stderr while it runs. The command continues if the client disconnects. A
   * `definition` is written to a file in the command's temporary working directory.
   */
  async run(
    args: readonly string[],
    { by, role }: { by: Issuer; role: ConsoleRole },
    format: "json" | "text",
    onText: (text: string) => void = () => undefined,
    definition: string | null = null,
  ): Promise<CommandResult> {
    this.#count(role, 1);
    const directory = definition === null ? null : mkdtempSync(join(this.#runDir, "console-order-"));
    const options = format === "json" ? [...this.#pathOptions, "--json"] : this.#pathOptions;
    try {
      if (directory !== null)
        writeFileSync(join(directory, DEFINITION_FILE), definition ?? "", { mode: 0o600 });
      return await new Promise((resolve, reject) => {
        const child = spawn(program(), withOptions(args, options), {
          stdio: ["ignore", "pipe", "pipe"],
          env: { ...process.env, [ISSUER_VARIABLE]: JSON.stringify(by) },
          ...(directory === null ? {} : { cwd: directory }),
        });
        let stdout = "";
        child.stdout.setEncoding("utf8").on("data", (text: string) => {
          stdout += text;
          onText(text);
        });
        child.stderr.setEncoding("utf8").on("data", onText);
        child.on("error", reject);
        child.on("close", (code) => resolve({ exitCode: code ?? 1, stdout }));
      });
    } finally {
      this.#count(role, -1);
      if (directory !== null) rmSync(directory, { recursive: true, force: true });
    }
  }

  #count(role: ConsoleRole, change: number): void {
    this.#running.set(role, (this.#running.get(role) ?? 0) + change);
  }
}

/** Returns null unless the command has printed an error as JSON. */
export function errorCodeOf({ exitCode, stdout }: CommandResult): string | null {
  return exitCode === 0 ? null : (/^\{"error":\{"code":"(\w+)"/m.exec(stdout)?.[1] ?? null);
}

/** Inserts the options before any `--`, after which only positional arguments may follow. */
function withOptions(args: readonly string[], options: readonly string[]): string[] {
  const end = args.indexOf("--");
  return end < 0 ? [...args, ...options] : [...args.slice(0, end), ...options, ...args.slice(end)];
}

/** Finds the CLI by searching upwards from this file, which works both in a checkout and on an installed host. */
function program(): string {
  for (let directory = import.meta.dirname; ; directory = dirname(directory)) {
    const path = join(directory, "packages", "cli", "bin", "quorate");
    if (existsSync(path) || directory === dirname(directory)) return path;
  }
}
