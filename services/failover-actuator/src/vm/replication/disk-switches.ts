import { QuorateError, type Reason, type Replication } from "@quorate/contracts";
import { maySwitch, type ReplicationState } from "@quorate/core-vm";
import type { switchDisks } from "@quorate/host";
import { monotonicUs } from "@quorate/runtime";

export interface DiskSwitchesOptions {
  switchDisks(record: Replication): ReturnType<typeof switchDisks>;
  /** Whether the VM has completed its start. */
  hasStarted(replication: string): boolean;
  onReason(reason: Reason, replication: string): void;
  logFailure(error: unknown, what: string): void;
}

/** A backup or a block job ends by itself. */
const RETRY_REFUSED_US = 15_000_000;
/** Each of these attempts pauses the VM. */
const RETRY_FAILED_US = 3_600_000_000;

interface Attempt {
  readonly isRunning: boolean;
  readonly retryAtUs: number;
  readonly obstacle?: string | undefined;
}

/** Switches this host's running VMs to their replicated disks, as soon as the core allows it. */
export class DiskSwitches {
  readonly #options: DiskSwitchesOptions;
  readonly #attempts = new Map<string, Attempt>();

  constructor(options: DiskSwitchesOptions) {
    this.#options = options;
  }

  isRunning(replication: string): boolean {
    return this.#attempts.get(replication)?.isRunning === true;
  }

  /** Why the last attempt did not succeed. */
  obstacleOf(replication: string): string | undefined {
    return this.#attempts.get(replication)?.obstacle;
  }

  follow(state: ReplicationState): void {
    for (const [id, { isRunning }] of this.#attempts)
      if (!isRunning && state.copies[id]?.use !== "switching") this.#attempts.delete(id);
    for (const { id, record } of Object.values(state.copies)) {
      const last = this.#attempts.get(id);
      if (record === null || !maySwitch(state, id) || monotonicUs() < (last?.retryAtUs ?? 0)) continue;
      if (!this.#options.hasStarted(id)) continue;
      this.#attempts.set(id, { isRunning: true, retryAtUs: Infinity, obstacle: last?.obstacle });
      void this.#attempt(record).then(({ obstacle, waitUs }) =>
        this.#attempts.set(id, { isRunning: false, retryAtUs: monotonicUs() + waitUs, obstacle }),
      );
    }
  }

  async #attempt(record: Replication): Promise<{ obstacle?: string; waitUs: number }> {
    const { onReason, logFailure } = this.#options;
    try {
      const result = await this.#options.switchDisks(record);
      if (result.kind === "refused") return { obstacle: result.obstacle, waitUs: RETRY_REFUSED_US };
      if (result.kind === "switched") {
        const { pausedMs } = result;
        const message = `It was switched to its replicated disks, and was paused for ${pausedMs} ms.`;
        onReason({ code: "DISKS_SWITCHED", message, facts: { replication: record.id, pausedMs } }, record.id);
      }
      return { waitUs: Infinity };
    } catch (error) {
      logFailure(error, "a running VM was not switched to its replicated disks");
      // The VM may still be paused if libvirt went away in the middle.
      const isDown = error instanceof QuorateError && error.code === "HYPERVISOR_DOWN";
      const obstacle = error instanceof Error ? error.message : String(error);
      return { obstacle, waitUs: isDown ? RETRY_REFUSED_US : RETRY_FAILED_US };
    }
  }
}
