import { type ChildProcess, spawn } from "node:child_process";
import { LOCK_PROGRAMS_SOURCE } from "./lock-programs.embedded.ts";

/** The numbers of mmap and mlock on the two architectures that Quorate is built for. */
const SYSTEM_CALLS = process.arch === "x64" ? ["9", "149"] : ["222", "228"];

/**
 * Keeps the code of these programs in memory until the returned process is killed, or this one exits. The unit's
 * MemoryLow does not cover it: a file's pages belong to the control group that read them first, such as that of dpkg.
 * `onResult` receives null once the programs are locked, and the cause whenever they are not.
 */
export function lockPrograms(
  programs: readonly string[],
  onResult: (failure: string | null) => void,
): ChildProcess {
  const helper = spawn("perl", ["-e", LOCK_PROGRAMS_SOURCE, ...SYSTEM_CALLS, ...programs], {
    stdio: ["pipe", "pipe", "ignore"],
  });
  let failure = "the process that locks them has ended";
  helper.stdout.setEncoding("utf8").on("data", (text: string) => {
    if (text === "locked\n") onResult(null);
    else failure = text.trim();
  });
  helper.once("error", (error) => {
    failure = error.message;
  });
  helper.once("close", () => {
    if (!helper.killed) onResult(failure);
  });
  return helper;
}
