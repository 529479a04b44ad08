import { openSync, readFileSync, readSync } from "node:fs";

/** Returns this host's CLOCK_MONOTONIC in whole microseconds. All processes of a host share it. */
export function monotonicUs(): number {
  // hrtime.bigint() is avoided, because dividing a bigint takes several times as long as reading the clock.
  const time = process.hrtime();
  return time[0] * 1_000_000 + Math.floor(time[1] / 1000);
}

let cachedBootId: string | undefined;

/** Returns the first 16 hex digits of the kernel's boot id, which changes when the host reboots. */
export function bootId(): string {
  cachedBootId ??= readFileSync("/proc/sys/kernel/random/boot_id", "utf8").replaceAll("-", "").slice(0, 16);
  return cachedBootId;
}

/**
 * Returns CLOCK_BOOTTIME in microseconds, with a resolution of 10 ms. That clock keeps running while the host is
 * suspended.
 */
function boottimeUs(): number {
  // The file stays open, because the kernel regenerates its content for every read at offset 0.
  uptimeFile ??= openSync("/proc/uptime", "r");
  const length = readSync(uptimeFile, uptimeText, 0, uptimeText.length, 0);
  return Math.round(Number.parseFloat(uptimeText.toString("latin1", 0, length)) * 1_000_000);
}

let uptimeFile: number | undefined;
const uptimeText = Buffer.alloc(64);

/**
 * This allows for the resolution of /proc/uptime and for scheduling delays. A larger jump means that the kernel was
 * suspended.
 */
export const BOOTTIME_JUMP_LIMIT_US = 50_000;

/**
 * Detects that the kernel was suspended (to RAM): CLOCK_BOOTTIME advanced and CLOCK_MONOTONIC did not, so every lease
 * measured on the latter is void. It does NOT detect a host that is itself a paused VM, where both clocks stop. That
 * needs a hardware watchdog or a fence agent.
 */
export class BoottimeJumpDetector {
  #differenceUs: number | undefined;

  /**
   * Returns for how many microseconds the kernel was suspended since the first call or the last reported suspend, or 0
   * if that is below 50 ms. Call it on every tick; it takes about 20 microseconds.
   */
  check(): number {
    for (let attempt = 0; attempt < 3; attempt++) {
      const beforeUs = monotonicUs();
      const differenceUs = boottimeUs() - beforeUs;
      // If the process was descheduled between the two readings, that would look like a suspend, so read again.
      if (monotonicUs() - beforeUs > 5_000) continue;
      this.#differenceUs ??= differenceUs;
      const jumpUs = differenceUs - this.#differenceUs;
      if (jumpUs <= BOOTTIME_JUMP_LIMIT_US) return 0;
      this.#differenceUs = differenceUs;
      return jumpUs;
    }
    return 0;
  }
}
