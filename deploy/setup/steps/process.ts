// Helpers to run other programs, and to hold a lock that the kernel releases if this process dies.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { SetupStop } from "./report.ts";

export const endingSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Runs a program until it exits, and returns its output instead of printing it. The program has its own session, so
 * Ctrl-C reaches only this process, which terminates the program and throws. With `uninterruptible`, the program is
 * left to finish and the caller handles signals.
 */
export async function runQuietly(
  command: string,
  args: readonly string[],
  options: { cwd?: string; env?: NodeJS.ProcessEnv; uninterruptible?: boolean } = {},
): Promise<{ exitCode: number; output: string }> {
  const { uninterruptible = false, ...spawnOptions } = options;
  const child = spawn(command, args, { ...spawnOptions, stdio: ["ignore", "pipe", "pipe"], detached: true });
  let output = "";
  const keep = (chunk: string) => {
    output = (output + chunk).slice(-200_000);
  };
  child.stdout.setEncoding("utf8").on("data", keep);
  child.stderr.setEncoding("utf8").on("data", keep);
  let isStopped = false;
  const onSignal = () => {
    isStopped = true;
    if (child.pid !== undefined) {
      process.kill(-child.pid, "SIGTERM");
    }
  };
  if (!uninterruptible) {
    for (const signal of endingSignals) {
      process.on(signal, onSignal);
    }
  }
  try {
    const exitCode = await new Promise<number>((resolve, reject) => {
      child.on("error", (error) => reject(new SetupStop(`cannot run ${command}: ${error.message}`)));
      child.on("close", (code) => resolve(code ?? 1));
    });
    if (isStopped) {
      throw new SetupStop("interrupted.", "Run the same command again to go on.", 130);
    }
    return { exitCode, output };
  } finally {
    for (const signal of endingSignals) {
      process.off(signal, onSignal);
    }
  }
}

/** Runs a short command and returns its stdout, or undefined if it cannot be run or fails. */
export function stdoutOf(command: string, args: readonly string[], env = process.env): string | undefined {
  const answer = spawnSync(command, args, { encoding: "utf8", env, stdio: ["ignore", "pipe", "ignore"] });
  return answer.status === 0 ? answer.stdout : undefined;
}

/** The last lines of a program's output, indented, for an error message. */
export function lastLines(output: string, count = 25): string {
  const lines = output.trimEnd().split("\n").slice(-count);
  return lines.map((line) => `  | ${line}`).join("\n");
}

/**
 * Holds an exclusive lock on a file while `work` runs. A flock(1) child holds the lock and exits when its stdin closes,
 * so a killed set-up leaves no stale lock. `onWait` is called once if another set-up holds the lock.
 */
export async function withLock<T>(file: string, onWait: () => void, work: () => Promise<T>): Promise<T> {
  const holder = spawn("flock", ["--exclusive", file, "sh", "-c", "echo held; exec cat >/dev/null"], {
    stdio: ["pipe", "pipe", "inherit"],
    detached: true,
  });
  const failed = once(holder, "close").then(([code]) => {
    throw new SetupStop(`cannot lock ${file} (flock ended with ${code})`);
  });
  failed.catch(() => {});
  let soon: NodeJS.Immediate | undefined;
  // If this process was busy during the timeout, flock's reply is already waiting. setImmediate lets it be read first.
  const waiting = setTimeout(() => {
    soon = setImmediate(onWait);
  }, 300);
  const isOver = () => {
    clearTimeout(waiting);
    clearImmediate(soon);
  };
  try {
    await Promise.race([once(holder.stdout, "data"), failed]);
    isOver();
    return await work();
  } finally {
    isOver();
    holder.stdin.end();
    holder.unref();
  }
}
