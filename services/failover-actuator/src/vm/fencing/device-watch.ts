import { type NodeId, type PowerDeviceConfig, QuorateError } from "@quorate/contracts";
import { fenceAgentProblem, type PowerDevice } from "@quorate/host";

const POLL_MS = 30_000;
/** The interval at which all hosts together query one device. BMCs are slow, and some allow only a few sessions. */
const HEALTHY_EVERY_MS = 300_000;
const FAILING_EVERY_MS = 30_000;

export interface DeviceWatchOptions {
  /** The power devices of the other hosts. This host's own device is used only by them. */
  devices(): readonly PowerDeviceConfig[];
  driver(device: PowerDeviceConfig): PowerDevice;
  nowMs(): number;
}

interface Answer {
  /** The configuration of the queried device, as JSON. */
  readonly config: string;
  readonly atMs: number;
  readonly problem: QuorateError | null;
}

/**
 * Queries the power devices periodically, so that a missing tool, a wrong password or an unplugged BMC is found before
 * a host has to be fenced. Most fence agents run a program that their package does not install.
 */
export class DeviceWatch {
  readonly #options: DeviceWatchOptions;
  readonly #answers = new Map<NodeId, Answer>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: DeviceWatchOptions) {
    this.#options = options;
  }

  start(signal: AbortSignal): void {
    this.#timer = setInterval(() => void this.poll(signal), POLL_MS);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** Returns the device's problem, or null if it has none or has not been queried yet. */
  problemOf(device: PowerDeviceConfig): QuorateError | null {
    const answer = this.#answers.get(device.node);
    const isOfThis = answer?.config === JSON.stringify(device);
    return fenceAgentProblem(device) ?? (isOfThis ? answer.problem : null);
  }

  /** Queries the most overdue device, if any is due. */
  async poll(signal: AbortSignal): Promise<void> {
    const devices = this.#options.devices();
    const due = devices
      .map((device) => ({ device, atMs: this.#dueMs(device, devices.length) }))
      .toSorted((left, right) => left.atMs - right.atMs)[0];
    if (due === undefined || due.atMs > this.#options.nowMs()) return;
    const { device } = due;
    const config = JSON.stringify(device);
    // The device is marked as queried now, so the next poll picks another one however long this query takes.
    const before = this.#answers.get(device.node)?.problem ?? null;
    this.#answers.set(device.node, { config, atMs: this.#options.nowMs(), problem: before });
    const problem = await this.#ask(device, signal);
    if (!signal.aborted) this.#answers.set(device.node, { config, atMs: this.#options.nowMs(), problem });
  }

  #dueMs(device: PowerDeviceConfig, hosts: number): number {
    const answer = this.#answers.get(device.node);
    if (answer?.config !== JSON.stringify(device)) return Number.NEGATIVE_INFINITY;
    return answer.atMs + hosts * (answer.problem === null ? HEALTHY_EVERY_MS : FAILING_EVERY_MS);
  }

  async #ask(device: PowerDeviceConfig, signal: AbortSignal): Promise<QuorateError | null> {
    // `problemOf` reports this problem without a query.
    if (fenceAgentProblem(device) !== null) return null;
    try {
      await this.#options.driver(device).isOff(signal);
      return null;
    } catch (error) {
      if (error instanceof QuorateError) return error;
      throw error;
    }
  }
}
