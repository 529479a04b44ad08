import type { Reason } from "@quorate/contracts";
import { LOW_SPACE_BYTES } from "@quorate/runtime";

/** A smaller difference is a clock being slewed, or this process running late between the two readings. */
const STEP_LIMIT_MS = 500;

/** Detects steps of the wall clock by comparing it with the monotonic clock. */
export class ClockWatch {
  #offsetMs: number | null = null;
  #wallMs: number | null = null;
  #isStopped = false;

  /** Returns a reason if the wall clock was stepped or has stopped since the last check, or else null. */
  check(wallMs: number, monoMs: number): Reason | null {
    const offsetMs = wallMs - monoMs;
    const before = this.#offsetMs;
    this.#offsetMs = offsetMs;
    const isStep = before !== null && Math.abs(offsetMs - before) >= STEP_LIMIT_MS;
    const wasStopped = this.#isStopped;
    this.#isStopped = wallMs === this.#wallMs && (isStep || wasStopped);
    this.#wallMs = wallMs;
    // A stopped clock falls further behind at every check, but is reported only once.
    if (!isStep || (wasStopped && this.#isStopped)) return null;
    const stepMs = Math.round(offsetMs - before);
    const direction = stepMs > 0 ? "forward" : "back";
    return {
      code: "CLOCK_STEPPED",
      message: this.#isStopped
        ? "The wall clock of this host has stalled."
        : `The wall clock of this host was set ${direction} by ${formatDuration(Math.abs(stepMs))}.`,
      facts: { stepMs, wasMs: Math.round(wallMs - stepMs) },
    };
  }
}

export function formatDuration(durationMs: number): string {
  if (durationMs < 60_000) return `${(durationMs / 1000).toFixed(1)} s`;
  if (durationMs < 3_600_000) return `${(durationMs / 60_000).toFixed(1)} min`;
  return `${(durationMs / 3_600_000).toFixed(2)} h`;
}

/**
 * Detects that the supervisor is gone, so that nothing restarts failed processes. It uses the pid file, because the
 * supervisor of an adopted process is not its parent.
 */
export class SupervisorWatch {
  #pid: number | null = null;
  #isAway = false;
  #isReported = false;

  /**
   * `pid` is that of the running supervisor, if any. `isPidFileRemoved` means that it left in an orderly way, as for a
   * restart, so its replacement gets until the next check to appear.
   */
  check(pid: number | null, isPidFileRemoved: boolean): Reason | null {
    if (pid !== null) {
      this.#pid = pid;
      this.#isAway = false;
      this.#isReported = false;
      return null;
    }
    const isExpected = isPidFileRemoved && !this.#isAway;
    this.#isAway = true;
    if (isExpected || this.#isReported || this.#pid === null) return null;
    this.#isReported = true;
    return {
      code: "SUPERVISOR_GONE",
      message: `The supervisor (pid ${this.#pid}) has exited, but the node keeps running. A process that exits now is not restarted until \`quorate node run\` is started again.`,
      facts: { pid: this.#pid },
    };
  }
}

/** Recovery needs twice the threshold, so that a disk near the limit is reported once and not every two seconds. */
const RECOVERED_BYTES = 2 * LOW_SPACE_BYTES;

/** Detects that the state directory's file system is nearly full, and that it has free space again. */
export class FreeSpaceWatch {
  readonly #directory: string;
  #isFull = false;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Returns a reason if that has changed since the last check, or else null. Unknown free space changes nothing. */
  check(roomBytes: number | null): Reason | null {
    if (roomBytes === null) return null;
    if (!this.#isFull && roomBytes < LOW_SPACE_BYTES) {
      this.#isFull = true;
      return {
        code: "DISK_NEARLY_FULL",
        message: `The file system of ${this.#directory} is full: it has ${Math.floor(roomBytes / 1024)} KB left.`,
        facts: { roomBytes },
      };
    }
    if (!this.#isFull || roomBytes < RECOVERED_BYTES) return null;
    this.#isFull = false;
    return {
      code: "DISK_HAS_ROOM",
      message: `The file system of ${this.#directory} has free space again: ${Math.floor(roomBytes / 1024)} KB.`,
      facts: { roomBytes },
    };
  }
}
