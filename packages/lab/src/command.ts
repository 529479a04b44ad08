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
 * Runs a program to its end, or for `timeoutMs` (30 s) at most. Resolves whatever its exit code, 124 when it was
 * ended for taking too long; TOOL_MISSING when it cannot be started.
 */
export async function tryCommand(
  argv: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const [file = "", ...rest] = argv;
  // A group of its own: `nsenter` forks to enter a pid namespace, and its child has to end with it.
  const child = spawn(file, rest, { detached: true, stdio: "pipe", env: options.env ?? process.env });
  // A program that ends without reading its input is no failure of ours.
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

/** Ends a process that leads its own group, and the group. */
export function killGroup(pid: number | undefined): void {
  if (pid !== undefined) signalPid(-pid, "SIGKILL");
}

/** As tryCommand, but a non-zero exit is TOOL_FAILED with what the program said. */
export async function command(argv: readonly string[], options: CommandOptions = {}): Promise<string> {
  const result = await tryCommand(argv, options);
  if (result.code !== 0) throw failed(argv, result.code, result.stderr);
  return result.stdout;
}

/** Blocks until the program ended: for the few places where two acts must follow each other at once. */
export function commandNow(argv: readonly string[]): void {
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
  // Not `ip netns exec`: it needs names under /run/netns, which outlive their processes.
  const which = kind === "network" ? ["--net"] : ["--mount", "--uts", "--net", "--pid", "--time"];
  return ["nsenter", "--target", String(pid), ...which, "--", ...argv];
}

/** As `command`, in the network of process `pid`. */
export function commandAt(pid: number, argv: readonly string[], input = ""): Promise<string> {
  return command(inNamespaces(pid, "network", argv), { input });
}

/** What is started so is killed when we end, however we do. */
export const WITH_US = ["setpriv", "--pdeathsig", "KILL"];
