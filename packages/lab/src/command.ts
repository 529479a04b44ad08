import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { QuorateError } from "@quorate/contracts";
import { signalPid } from "./processes.ts";

export type CommandResult = { code: number; stdout: string; stderr: string };

export type CommandOptions = {
  input?: string | Uint8Array;
  timeoutMs?: number;
  env?: NodeJS.ProcessEnv;
};

/**
 * Runs a program for at most `timeoutMs` (default 30 s). Resolves with any exit code, and with 124 on timeout. Throws
 * TOOL_MISSING if the program cannot be started.
 */
export async function tryCommand(
  argv: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const [file = "", ...rest] = argv;
  // The command gets its own process group, because `nsenter` forks to enter a pid namespace and its child must be
  // killed with it.
  const child = spawn(file, rest, { detached: true, stdio: "pipe", env: options.env ?? process.env });
  // A program may exit without reading its input.
  child.stdin.on("error", () => {}).end(options.input ?? "");
  let isLate = false;
  using _ = setTimeout(() => {
    isLate = true;
    killGroup(child.pid);
  }, options.timeoutMs ?? 30_000);
  const closed = once(child, "close").catch((error: Error) => {
    throw new QuorateError(
      "TOOL_MISSING",
      `${file} cannot be started: ${error.message}`,
      "Run: npm run setup",
    );
  });
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), closed]);
  return { code: isLate ? 124 : (child.exitCode ?? 1), stdout, stderr };
}

/** Kills a process group, given the pid of its leader. */
export function killGroup(pid: number | undefined): void {
  if (pid !== undefined) signalPid(-pid, "SIGKILL");
}

/** Like `tryCommand`, but returns stdout, and throws TOOL_FAILED with stderr on a non-zero exit. */
export async function command(argv: readonly string[], options: CommandOptions = {}): Promise<string> {
  const result = await tryCommand(argv, options);
  if (result.code !== 0) throw failed(argv, result.code, result.stderr);
  return result.stdout;
}

/** Runs a program synchronously, for the few places where the next action must follow without delay. */
export function commandSync(argv: readonly string[]): void {
  const [file, ...rest] = argv;
  const result = spawnSync(file ?? "", rest, { encoding: "utf8" });
  if (result.status !== 0) throw failed(argv, result.status ?? 1, result.stderr ?? String(result.error));
}

function failed(argv: readonly string[], code: number, stderr: string): QuorateError {
  return new QuorateError(
    "TOOL_FAILED",
    `${argv.join(" ")} ended with ${code}: ${stderr.trim()}`,
    "Look at `quorate-lab status`; `quorate-lab down` clears what is left.",
  );
}

/** The command line that runs `argv` in the namespaces of process `pid`. */
export function inNamespaces(pid: number, kind: "network" | "all", argv: readonly string[]): string[] {
  // `ip netns exec` would need names under /run/netns, which outlive their processes.
  const which = kind === "network" ? ["--net"] : ["--mount", "--uts", "--net", "--pid", "--time"];
  return ["nsenter", "--target", String(pid), ...which, "--", ...argv];
}

/** Like `command`, in the network namespace of process `pid`. */
export function commandAt(pid: number, argv: readonly string[], input = ""): Promise<string> {
  return command(inNamespaces(pid, "network", argv), { input });
}

/** A command prefix that makes the kernel kill the child when this process exits for any reason. */
export const DIE_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"];
