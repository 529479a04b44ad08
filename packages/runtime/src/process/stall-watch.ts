import { readFileSync } from "node:fs";
import type { Reason } from "@quorate/contracts";
import { monotonicUs } from "./clock.ts";

/** Shorter delays are normal on a busy host, and are not reported as stalls. */
const STALL_US = 250_000;
/** Waits for a CPU are counted from this length, because many short ones can cost a lease just as a long one can. */
const WAIT_US = 100_000;
/** The scheduler's statistics are sampled at this interval, to have a baseline from before a stall. */
const READING_EVERY_US = 1_000_000;
/** A busy process takes readings during a stall too, so those of the last two minutes are kept. */
const KEPT_READINGS = 120;
/** The fraction of a stall that waiting for a CPU and running must cover together to count as its cause. */
const CAUSE_FRACTION = 0.5;

export interface Reading {
  atUs: number;
  /** The time that the process has spent on a CPU, and waiting for one, since it started. */
  ranUs: number;
  waitedUs: number;
}

/**
 * Detects that this process ran late, and uses the scheduler's statistics to tell whether it waited for a CPU or was
 * busy. If it did neither, it or its host was stopped (SIGSTOP, a frozen cgroup, a debugger) or blocked in the kernel
 * (a disk that hangs). Those cases cannot be told apart.
 */
export class StallWatch {
  readonly #onStall: (reason: Reason) => void;
  readonly #onWait: ((forUs: number) => void) | undefined;
  readonly #read: () => Reading | null;
  /** The oldest comes first. */
  readonly #readings: Reading[] = [];

  /**
   * `onWait` receives every wait for a CPU of at least `WAIT_US`, including those too short to be reported as stalls.
   */
  constructor(onStall: (reason: Reason) => void, onWait?: (forUs: number) => void, read = readScheduler) {
    this.#onWait = onWait;
    this.#onStall = onStall;
    this.#read = read;
    this.#takeReading();
  }

  /**
   * Call this when a timer fires, with the instant at which it was due. Unless it is late, it reads /proc only once a
   * second.
   */
  onTimerFired(dueUs: number): void {
    this.stalled(monotonicUs() - dueUs);
  }

  /** Handles a delay that the caller has measured itself. */
  stalled(lateUs: number): void {
    if (lateUs < WAIT_US) return this.refreshBaseline();
    const now = this.#takeReading();
    const startUs = (now?.atUs ?? 0) - lateUs;
    const before = this.#readings.findLast(({ atUs }) => atUs <= startUs) ?? this.#readings[0];
    const waitedUs = before === undefined || now === null ? 0 : now.waitedUs - before.waitedUs;
    const ranUs = before === undefined || now === null ? 0 : now.ranUs - before.ranUs;
    const wasRunnable = waitedUs + ranUs >= lateUs * CAUSE_FRACTION;
    const hasWaited = wasRunnable && waitedUs >= Math.min(ranUs, lateUs * CAUSE_FRACTION);
    if (hasWaited) this.#onWait?.(lateUs);
    if (lateUs < STALL_US) return;
    const seconds = (us: number) => `${(us / 1e6).toFixed(1)} s`;
    const facts = { lateMs: Math.round(lateUs / 1000), ...pressures() };
    if (hasWaited) {
      const message = `This process did not run for ${seconds(lateUs)}: it waited for a CPU; the host is overloaded.`;
      this.#onStall({ code: "PROCESS_STARVED", message, facts });
    } else if (wasRunnable) {
      const message = `This process was busy with one task for ${seconds(lateUs)} and did nothing else.`;
      this.#onStall({ code: "PROCESS_BUSY", message, facts });
    } else {
      const message = `This process did not run for ${seconds(lateUs)}: it was stopped (SIGSTOP, a frozen container) or blocked in the kernel.`;
      this.#onStall({ code: "PROCESS_FROZEN", message, facts });
    }
  }

  /** Refreshes the baseline. A caller without a regular timer should call this about once a second. */
  refreshBaseline(): void {
    if (monotonicUs() - (this.#readings.at(-1)?.atUs ?? 0) >= READING_EVERY_US) this.#takeReading();
  }

  #takeReading(): Reading | null {
    const reading = this.#read();
    if (reading !== null) this.#readings.push(reading);
    if (this.#readings.length > KEPT_READINGS) this.#readings.shift();
    return reading;
  }
}

/**
 * Reads the statistics of the main thread, which runs the cores. Returns null if the kernel has no scheduler
 * statistics.
 */
function readScheduler(): Reading | null {
  try {
    const [ran, waited] = readFileSync("/proc/self/schedstat", "utf8").split(" ").map(Number);
    if (ran === undefined || waited === undefined) return null;
    return { atUs: monotonicUs(), ranUs: ran / 1000, waitedUs: waited / 1000 };
  } catch {
    return null;
  }
}

/**
 * Reads the kernel's pressure stall information: the percentage of the last ten seconds in which some task waited for
 * each resource.
 */
function pressures(): Record<string, number> {
  const facts: Record<string, number> = {};
  for (const what of ["cpu", "memory", "io"]) {
    try {
      const match = /^some avg10=([\d.]+)/.exec(readFileSync(`/proc/pressure/${what}`, "utf8"));
      if (match !== null) facts[`${what}PressurePercent`] = Number(match[1]);
    } catch {
      // This kernel has no pressure stall information.
    }
  }
  return facts;
}
