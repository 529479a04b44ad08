import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { DEFINITION_FILE } from "@quorate/answers";
import { type Issuer, ISSUER_VARIABLE, QuorateError } from "@quorate/contracts";

/** Each is a process of some 60 MB. */
const AT_ONCE = 4;

export interface CommandEnd {
  exitCode: number;
  stdout: string;
}

/** Runs `quorate` on this node as somebody at its terminal would, so that what the console does is what is typed. */
export class Commands {
  readonly #places: readonly string[];
  readonly #runDir: string;
  #running = 0;

  constructor({ runDir, stateDir }: { runDir: string; stateDir: string }) {
    this.#runDir = runDir;
    this.#places = ["--run-dir", runDir, "--state-dir", stateDir];
  }

  /** Throws QuorateError ALREADY_RUNNING. */
  refuseTooMany(): void {
    if (this.#running < AT_ONCE) return;
    const hint = "Wait until one of them has ended.";
    throw new QuorateError(
      "ALREADY_RUNNING",
      `${AT_ONCE} commands of the console are running already.`,
      hint,
    );
  }

  /**
   * `onText`: whatever the command says, while it runs. It goes on when nobody listens any more. `definition`: in a file of
   * the folder in which it runs.
   */
  async run(
    args: readonly string[],
    by: Issuer,
    form: "json" | "text",
    onText: (text: string) => void = () => undefined,
    definition: string | null = null,
  ): Promise<CommandEnd> {
    this.#running += 1;
    const directory = definition === null ? null : mkdtempSync(join(this.#runDir, "console-order-"));
    const options = form === "json" ? [...this.#places, "--json"] : this.#places;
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
      this.#running -= 1;
      if (directory !== null) rmSync(directory, { recursive: true, force: true });
    }
  }
}

/** Before a `--`, behind which only names stand. */
function withOptions(args: readonly string[], options: readonly string[]): string[] {
  const end = args.indexOf("--");
  return end < 0 ? [...args, ...options] : [...args.slice(0, end), ...options, ...args.slice(end)];
}

/** Beside the services, in a checkout as on a host. */
function program(): string {
  for (let directory = import.meta.dirname; ; directory = dirname(directory)) {
    const path = join(directory, "packages", "cli", "bin", "quorate");
    if (existsSync(path) || directory === dirname(directory)) return path;
  }
}
