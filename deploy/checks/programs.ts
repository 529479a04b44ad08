// Runs a check's program until it exits or times out, and then kills every process that it started.
import { spawn } from "node:child_process";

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

/** Where a program writes its stdout and stderr: to those of this process, or to a file descriptor. */
export type Output = "inherit" | number;

type ProgramOptions = {
  readonly cwd: string;
  readonly timeoutMs: number;
  readonly output: Output;
  readonly env?: NodeJS.ProcessEnv | undefined;
};

/** Runs a program. One that cannot be started counts as exit code 127. */
export async function runProgram(
  command: readonly [string, ...string[]],
  options: ProgramOptions,
): Promise<ProgramEnd> {
  const [file, ...args] = command;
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
