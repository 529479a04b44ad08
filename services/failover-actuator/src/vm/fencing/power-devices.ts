import { type NodeId, type PowerDeviceConfig, QuorateError } from "@quorate/contracts";
import type { PowerDevice } from "@quorate/host";
import { DeviceWatch } from "./device-watch.ts";
import { switchOff } from "./switch-off.ts";

export interface PowerDevicesOptions {
  readonly own: NodeId;
  /** The power devices in the current configuration. */
  configured(): readonly PowerDeviceConfig[];
  driver(device: PowerDeviceConfig): PowerDevice;
  nowMs(): number;
}

/** Monitors the power devices, and switches a host off when the master's core requests it. */
export class PowerDevices {
  readonly #options: PowerDevicesOptions;
  readonly #watch: DeviceWatch;
  readonly #stopping = new AbortController();

  constructor(options: PowerDevicesOptions) {
    this.#options = options;
    const { own, driver, nowMs } = options;
    const devices = () => this.configured.filter(({ node }) => node !== own);
    this.#watch = new DeviceWatch({ devices, driver, nowMs });
  }

  get configured(): readonly PowerDeviceConfig[] {
    return this.#options.configured();
  }

  start(): void {
    this.#watch.start(this.#stopping.signal);
  }

  /** Returns the device's problem, or null if it has none or has not been queried yet. */
  problemOf(device: PowerDeviceConfig): QuorateError | null {
    return this.#watch.problemOf(device);
  }

  /** Resolves with null when the host is off, and otherwise with an error message. */
  async switchOff(node: NodeId, isWanted: () => boolean): Promise<string | null> {
    const config = this.configured.find((device) => device.node === node);
    if (config === undefined) return "Its power device was removed from the configuration.";
    const { signal } = this.#stopping;
    try {
      await switchOff(this.#options.driver(config), { limitMs: config.timeoutMs, signal, isWanted });
      return null;
    } catch (error) {
      if (error instanceof QuorateError) return error.message;
      if (signal.aborted) return "It was interrupted.";
      throw error;
    }
  }

  /**
   * Aborts running fence agents, which can take half a minute. The next master first checks whether the host is off.
   */
  close(): void {
    this.#stopping.abort();
    this.#watch.close();
  }
}
