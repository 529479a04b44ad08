// Runs a program in the foreground with this process's stdin, stdout and stderr, and forwards signals to it.
import { spawn } from "node:child_process";
import { convertProcessSignalToExitCode } from "node:util";
import { SetupStop } from "./report.ts";

const forwarded = ["SIGINT", "SIGTERM", "SIGHUP", "SIGWINCH"] as const;

/** A repeated signal within this time is dropped, because one Ctrl-C arrives from both the terminal and npm. */
const repetitionMs = 500;

/**
 * Runs a program until it exits and returns its exit code, or 128 plus the number of the signal that ended it. The
 * program has its own session, so it gets each signal exactly once, from this process, and cannot read keys from the
 * terminal. If this process is killed, the kernel sends the program SIGTERM (setpriv), so that it can still clean up.
 */
export async function runToEnd(command: string, args: readonly string[], env = process.env): Promise<number> {
  const child = spawn("setpriv", ["--pdeathsig", "TERM", command, ...args], {
    env,
    stdio: "inherit",
    detached: true,
  });
  const lastSentMs = new Map<NodeJS.Signals, number>();
  for (const signal of forwarded) {
    process.on(signal, () => {
      const nowMs = performance.now();
      const isRepetition =
        signal !== "SIGWINCH" && nowMs - (lastSentMs.get(signal) ?? -Infinity) < repetitionMs;
      if (!isRepetition) {
        lastSentMs.set(signal, nowMs);
        child.kill(signal);
      }
    });
  }
  return await new Promise((resolve, reject) => {
    child.on("error", (error) => reject(new SetupStop(`cannot run ${command}: ${error.message}`)));
    child.on("close", (code, signal) =>
      resolve(signal === null ? (code ?? 1) : convertProcessSignalToExitCode(signal)),
    );
  });
}
