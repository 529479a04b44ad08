// Runs a check's program until it exits or times out, and then kills every process that it started.
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";

export type ProgramEnd = { readonly exitCode: number; readonly timedOut: boolean };

/** How long a program that was asked to stop may take to remove its lab hosts and temporary directories. */
const cleanUpMs = 20_000;

/** The running programs, and whether each was asked to stop. */
const running = new Map<number, { isAsked: boolean }>();

/** Asks every running program to stop. A second call kills them and their children at once. */
export function endPrograms(): void {
  for (const [pid, state] of running) {
    if (state.isAsked) {
      killGroup(pid);
    } else {
      askToStop(pid, state);
    }
  }
}

/**
 * Signals only the program itself and not its children, because vitest waits for ever if its workers disappear. A
 * program that does not stop in time is killed with its whole process group.
 */
function askToStop(pid: number, state: { isAsked: boolean }): void {
  state.isAsked = true;
  send(pid, "SIGINT");
  setTimeout(() => {
    if (running.get(pid) === state) {
      killGroup(pid);
    }
  }, cleanUpMs).unref();
}

function killGroup(pid: number): void {
  send(-pid, "SIGKILL");
}

function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}

export type Placement = {
  /** Where the program writes its stdout and stderr: to those of this process, or to a file descriptor. */
  readonly output: "inherit" | number;
  readonly isLowPriority?: boolean;
};

/** This leaves a program a tenth of a busy core, so that its own timeouts do not expire. */
const LOW_PRIORITY_NICE = "10";

/** Where Linux groups processes by session, a nice value counts only within the session, and each program has its own. */
function lowerSessionPriority(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, LOW_PRIORITY_NICE);
  } catch {
    // The kernel has no autogroups, or the program has already exited.
  }
}

type ProgramOptions = Placement & {
  readonly cwd: string;
  readonly timeoutMs: number;
  readonly env?: NodeJS.ProcessEnv | undefined;
};

/** Runs a program. One that cannot be started counts as exit code 127. */
export async function runProgram(
  command: readonly [string, ...string[]],
  options: ProgramOptions,
): Promise<ProgramEnd> {
  const { isLowPriority = false } = options;
  const [file, ...args] = isLowPriority ? (["nice", "-n", LOW_PRIORITY_NICE, ...command] as const) : command;
  const child = spawn(file, args, {
    cwd: options.cwd,
    env: { ...process.env, ...options.env },
    stdio: ["ignore", options.output, options.output],
    detached: true,
  });
  const { pid } = child;
  if (pid === undefined) {
    const reason = await new Promise<Error>((resolve) => child.on("error", resolve));
    process.stderr.write(`cannot run ${file}: ${reason.message}\n`);
    return { exitCode: 127, timedOut: false };
  }
  if (isLowPriority) lowerSessionPriority(pid);
  const state = { isAsked: false };
  running.set(pid, state);
  let timedOut = false;
  const limit = setTimeout(() => {
    timedOut = true;
    askToStop(pid, state);
  }, options.timeoutMs);
  const exitCode = await new Promise<number>((resolve) => {
    child.on("close", (code) => resolve(code ?? 1));
  });
  clearTimeout(limit);
  running.delete(pid);
  // Leftover child processes would disturb the next check.
  killGroup(pid);
  return { exitCode, timedOut };
}
