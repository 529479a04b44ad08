import type { QuorateError } from "@quorate/contracts";

/**
 * A device that resets this host if it is not fed within its timeout. Once armed, it keeps running whatever happens to
 * this process. The exit of the process that holds it counts as one more feed, because the kernel closes the device.
 */
export interface Watchdog {
  /** Returns a reason not to arm the watchdog, as far as that is known without opening the device, or else null. */
  problem(): QuorateError | null;
  /**
   * Takes over a running watchdog that no process holds, without changing it, and feeds it. Resolves with its timeout
   * in milliseconds, or null if it is not running. Throws WATCHDOG_UNUSABLE if another process holds it or it cannot be
   * fed.
   */
  adopt(): Promise<number | null>;
  /**
   * Arms the watchdog or takes it over, and feeds it. Resolves with its timeout in milliseconds, which never exceeds
   * `timeoutMs`. Throws WATCHDOG_MISSING, or WATCHDOG_UNUSABLE if it cannot be relied upon.
   */
  arm(timeoutMs: number): Promise<number>;
  /** Whether the device resets the host at its timeout. Otherwise it may take twice as long. */
  isOnTime(): boolean;
  /** Feeds the watchdog synchronously. Throws WATCHDOG_MISSING if this process has not armed it. */
  feed(): void;
  /**
   * Stops the watchdog and confirms that with the kernel. Does nothing if this process has not armed it. Throws
   * WATCHDOG_UNUSABLE if it keeps running; the device is then still held, and has just been fed.
   */
  disarm(): void;
  /** Closes the device as a process exit would: an armed watchdog stays armed. */
  close(): void;
}
