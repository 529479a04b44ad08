import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { allowanceAfter, type CpuAllowance, FULL_ALLOWANCE, shareOf } from "./cpu-allowance.ts";

const SCHED_RR = 2;
/** /proc counts CPU time in hundredths of a second, whatever the kernel's tick is. */
const MS_PER_CLOCK_TICK = 10;
/** A refusal rarely ends, and each attempt starts a process. */
const RETRY_MS = 60_000;
const LASTING_REFUSAL = /not permitted|ENOENT/;
/** Any other failure may be a timeout on a busy host, or a thread that has just ended. */
const FAILURE_RETRY_MS = 3000;
const CHRT_LIMIT_MS = 2000;

interface Sample {
  pid: number;
  atMs: number;
  cpuMs: number;
  threads: number;
  /** The main thread's priority under SCHED_RR, or 0 under any other policy. */
  priority: number;
}

/** Keeps the threads of one program under real-time scheduling, for as long as it stays within its CPU allowance. */
export class RealTimeProcess {
  readonly #priority: number;
  readonly #share = shareOf(availableParallelism());
  #last: Sample | null = null;
  #allowance: CpuAllowance = FULL_ALLOWANCE;
  #refusal: { message: string; atMs: number } | null = null;

  constructor(priority: number) {
    this.#priority = priority;
  }

  get isOverLimit(): boolean {
    return this.#allowance.isExceeded;
  }

  /** Why the last attempt to give real-time priority failed, or null if it succeeded. */
  get refusal(): string | null {
    return this.#refusal?.message ?? null;
  }

  /** Compares the scheduling of the program's current process with what it should have, and corrects it. */
  reconcile(pid: number, nowMs: number): void {
    const sample = sampleOf(pid, nowMs);
    if (sample === null) return;
    const last = this.#last?.pid === pid ? this.#last : null;
    this.#last = sample;
    if (last === null) {
      this.#allowance = FULL_ALLOWANCE;
      this.#refusal = null;
    } else {
      const earnedMs = this.#share * (nowMs - last.atMs);
      this.#allowance = allowanceAfter(this.#allowance, earnedMs, sample.cpuMs - last.cpuMs);
    }
    if (this.isOverLimit) return this.release(pid);
    const isDue =
      this.#refusal === null
        ? sample.priority !== this.#priority || sample.threads !== last?.threads
        : nowMs - this.#refusal.atMs >=
          (LASTING_REFUSAL.test(this.#refusal.message) ? RETRY_MS : FAILURE_RETRY_MS);
    if (!isDue) return;
    // With this flag no child inherits the priority. Neither does a new thread, which is why threads are counted.
    const message = chrt(["--rr", "--reset-on-fork"], this.#priority, pid);
    this.#refusal = message === null ? null : { message, atMs: nowMs };
  }

  /** Returns the process to ordinary scheduling, unless an administrator has given it another priority. */
  release(pid: number): void {
    if (sampleOf(pid, 0)?.priority === this.#priority) chrt(["--other"], 0, pid);
  }
}

/** Node cannot set a scheduling policy itself. Returns the failure, or null. */
function chrt(policy: readonly string[], priority: number, pid: number): string | null {
  const args = [...policy, "--all-tasks", "--pid", String(priority), String(pid)];
  const env = { ...process.env, LC_ALL: "C" };
  const { status, error, stderr } = spawnSync("chrt", args, {
    encoding: "utf8",
    env,
    timeout: CHRT_LIMIT_MS,
  });
  if (status === 0) return null;
  // chrt's message names a thread before the cause.
  return error?.message ?? stderr.trim().split(": ").at(-1) ?? "";
}

function sampleOf(pid: number, atMs: number): Sample | null {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, "utf8");
  } catch {
    return null;
  }
  // The command name in parentheses may contain blanks. The fields are numbered as in proc(5).
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  const field = (number: number) => Number(fields[number - 3]);
  const cpuMs = (field(14) + field(15)) * MS_PER_CLOCK_TICK;
  return { pid, atMs, cpuMs, threads: field(20), priority: field(41) === SCHED_RR ? field(40) : 0 };
}
