import { QuorateError, type WatchdogConfig } from "@quorate/contracts";
import type { Watchdog } from "@quorate/host";

/** Persists which watchdog is armed, so that the next incarnation of the process can adopt it. */
export interface WatchdogMemory {
  read(): WatchdogConfig | null;
  /** The write is durable when it resolves. */
  write(config: WatchdogConfig | null): Promise<void>;
}

/**
 * Arms the watchdog that is configured at that moment, and uses it until it is disarmed, even if the configuration
 * changes.
 */
export class ConfiguredWatchdog {
  readonly #config: () => WatchdogConfig | undefined;
  readonly #make: (config: WatchdogConfig) => Watchdog;
  readonly #memory: WatchdogMemory;
  #current: Watchdog | null = null;

  constructor(
    config: () => WatchdogConfig | undefined,
    make: (config: WatchdogConfig) => Watchdog,
    memory: WatchdogMemory,
  ) {
    this.#config = config;
    this.#make = make;
    this.#memory = memory;
  }

  /** The configured timeout, or null if no watchdog is configured. */
  get timeoutMs(): number | null {
    return this.#config()?.timeoutMs ?? null;
  }

  /**
   * Returns why arming would fail, before a VM needs it. Null if it would not, if it is armed, or if none is
   * configured.
   */
  problem(): QuorateError | null {
    const config = this.#config();
    return config === undefined || this.#current !== null ? null : this.#make(config).problem();
  }

  /**
   * Adopts the watchdog that an earlier incarnation left armed, even if the configuration has changed. See
   * `Watchdog.adopt`.
   */
  async adopt(): Promise<number | null> {
    this.close();
    const config = this.#memory.read() ?? this.#config();
    if (config === undefined) return null;
    const watchdog = this.#make(config);
    const timeoutMs = await watchdog.adopt();
    if (timeoutMs !== null) this.#current = watchdog;
    return timeoutMs;
  }

  /** See `Watchdog.arm`. */
  async arm(timeoutMs: number): Promise<number> {
    this.close();
    const config = this.#config();
    if (config === undefined) {
      const hint =
        "VMs that were started under a watchdog still need it: add fencing { watchdog { } } again.";
      throw new QuorateError("WATCHDOG_MISSING", "No watchdog is configured.", hint);
    }
    // This is persisted before arming, because an incarnation that did not know of the watchdog would let it reset the
    // host.
    await this.#memory.write(config);
    const watchdog = this.#make(config);
    const armedMs = await watchdog.arm(timeoutMs);
    this.#current = watchdog;
    return armedMs;
  }

  /** See `Watchdog.isOnTime`. */
  isOnTime(): boolean {
    return this.#current?.isOnTime() === true;
  }

  feed(): void {
    if (this.#current === null)
      throw new QuorateError(
        "WATCHDOG_MISSING",
        "The watchdog is not active.",
        "It is switched on automatically when a VM needs it.",
      );
    this.#current.feed();
  }

  /** See `Watchdog.disarm`. */
  async disarm(): Promise<void> {
    this.#current?.disarm();
    this.#current = null;
    // After a failure the caller would take the watchdog for armed, and start VMs under it. A stale note is harmless,
    // because only a running watchdog is adopted.
    await this.#memory.write(null).catch(() => undefined);
  }

  /** Has the same effect as an exit of the process: an armed watchdog stays armed. */
  close(): void {
    this.#current?.close();
    this.#current = null;
  }
}
