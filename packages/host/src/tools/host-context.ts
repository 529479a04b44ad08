/** What every driver shares: the clock, and how to start tools. All instants are CLOCK_MONOTONIC microseconds. */
export interface HostContext {
  /** Integer microseconds on CLOCK_MONOTONIC. */
  nowUs(): number;
  /**
   * Prepended to every tool's command line: `["nsenter", "--net=/run/netns/a"]` makes a driver act in another network
   * namespace. It is empty in production.
   */
  readonly commandPrefix?: readonly string[];
}

/** Returns integer microseconds on CLOCK_MONOTONIC, the clock that every driver uses. */
export function monotonicNowUs(): number {
  return Number(process.hrtime.bigint() / 1000n);
}
