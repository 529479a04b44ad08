import type { Reason } from "@quorate/contracts";
import { LITTLE_ROOM_BYTES } from "@quorate/runtime";

/** Less than this is a clock being slewed, or this process being late between two readings. */
const STEP_LIMIT_MS = 500;

/** Tells a step of the wall clock from time passing: by the difference to the monotonic clock. */
export class ClockWatch {
  #offsetMs: number | null = null;
  #wallMs: number | null = null;
  #stands = false;

  /** Null, or what the wall clock did since the last look. */
  look(wallMs: number, monoMs: number): Reason | null {
    const offsetMs = wallMs - monoMs;
    const before = this.#offsetMs;
    this.#offsetMs = offsetMs;
    const isStep = before !== null && Math.abs(offsetMs - before) >= STEP_LIMIT_MS;
    const stood = this.#stands;
    this.#stands = wallMs === this.#wallMs && (isStep || stood);
    this.#wallMs = wallMs;
    // One that stands still falls back at each look: that is said once.
    if (!isStep || (stood && this.#stands)) return null;
    const stepMs = Math.round(offsetMs - before);
    const way = stepMs > 0 ? "forward" : "back";
    return {
      code: "CLOCK_STEPPED",
      message: this.#stands
        ? "The wall clock of this host stands still."
        : `The wall clock of this host was set ${way} by ${inWords(Math.abs(stepMs))}.`,
      facts: { stepMs, wasMs: Math.round(wallMs - stepMs) },
    };
  }
}

export function inWords(durationMs: number): string {
  if (durationMs < 60_000) return `${(durationMs / 1000).toFixed(1)} s`;
  if (durationMs < 3_600_000) return `${(durationMs / 60_000).toFixed(1)} min`;
  return `${(durationMs / 3_600_000).toFixed(2)} h`;
}

/** Tells that nobody restarts anything any more. Not by our parent: who was adopted has none that says anything. */
export class SupervisorWatch {
  #pid: number | null = null;
  #isAway = false;
  #isTold = false;

  /**
   * `pid` of the one that lives, if any; `isLeft`: it has taken its pid file away, as for a restart, and another one is on
   * its way.
   */
  look(pid: number | null, isLeft: boolean): Reason | null {
    if (pid !== null) {
      this.#pid = pid;
      this.#isAway = false;
      this.#isTold = false;
      return null;
    }
    const isExpected = isLeft && !this.#isAway;
    this.#isAway = true;
    if (isExpected || this.#isTold || this.#pid === null) return null;
    this.#isTold = true;
    return {
      code: "SUPERVISOR_GONE",
      message: `The supervisor (pid ${this.#pid}) has ended, but the node runs on. A process that ends now is not restarted until \`quorate node run\` is started again.`,
      facts: { pid: this.#pid },
    };
  }
}

/** Twice what is little: a disk on the edge is told once and not every two seconds. */
const ROOM_AGAIN_BYTES = 2 * LITTLE_ROOM_BYTES;

/** Tells that the state folder's file system is as good as full, and that it has room again. */
export class RoomWatch {
  readonly #directory: string;
  #isFull = false;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Null, or what changed since the last look. Room that cannot be known is no news. */
  look(roomBytes: number | null): Reason | null {
    if (roomBytes === null) return null;
    if (!this.#isFull && roomBytes < LITTLE_ROOM_BYTES) {
      this.#isFull = true;
      return {
        code: "DISK_NEARLY_FULL",
        message: `The file system of ${this.#directory} is full: it has ${Math.floor(roomBytes / 1024)} KB left.`,
        facts: { roomBytes },
      };
    }
    if (!this.#isFull || roomBytes < ROOM_AGAIN_BYTES) return null;
    this.#isFull = false;
    return {
      code: "DISK_HAS_ROOM",
      message: `The file system of ${this.#directory} has free space again: ${Math.floor(roomBytes / 1024)} KB.`,
      facts: { roomBytes },
    };
  }
}
