import type { CopyReport, Reason, Replication } from "@quorate/contracts";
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
/** The VM may still be paused. */
const RETRY_INTERRUPTED_US = 3_000_000;

interface Attempt {
  readonly running: Promise<unknown> | null;
  readonly retryAtUs: number;
  /** What the last attempt adds to the copy's report. */
  readonly reported?: Partial<Pick<CopyReport, "state" | "failure">> | undefined;
}

/** Switches this host's running VMs to their replicated disks, as soon as the core allows it. */
export class DiskSwitches {
  readonly #options: DiskSwitchesOptions;
  readonly #attempts = new Map<string, Attempt>();

  constructor(options: DiskSwitchesOptions) {
    this.#options = options;
  }

  /** The attempt that is in progress. It never rejects. */
  running(replication: string): Promise<unknown> | null {
    return this.#attempts.get(replication)?.running ?? null;
  }

  /** The replications that have an attempt in progress. */
  get inProgress(): string[] {
    return [...this.#attempts].flatMap(([id, { running }]) => (running === null ? [] : id));
  }

  reported(replication: string): Attempt["reported"] {
    return this.#attempts.get(replication)?.reported;
  }

  follow(state: ReplicationState): void {
    for (const [id, { running }] of this.#attempts)
      if (running === null && state.copies[id]?.use !== "switching") this.#attempts.delete(id);
    for (const { id, record } of Object.values(state.copies)) {
      const last = this.#attempts.get(id);
      if (record === null || !maySwitch(state, id) || monotonicUs() < (last?.retryAtUs ?? 0)) continue;
      if (!this.#options.hasStarted(id)) continue;
      const running = this.#attempt(record, last).then(({ reported, waitUs }) =>
        this.#attempts.set(id, { running: null, retryAtUs: monotonicUs() + waitUs, reported }),
      );
      this.#attempts.set(id, { running, retryAtUs: Infinity, reported: last?.reported });
    }
  }

  async #attempt(
    record: Replication,
    last?: Attempt,
  ): Promise<Pick<Attempt, "reported"> & { waitUs: number }> {
    const failureOf = (error: unknown) => {
      const failure = error instanceof Error ? error.message : String(error);
      if (failure !== last?.reported?.failure)
        this.#options.logFailure(error, "a running VM was not switched to its replicated disks");
      return failure;
    };
    try {
      const result = await this.#options.switchDisks(record);
      const state = "awaiting-restart";
      if (result.kind === "refused")
        return { reported: { state, failure: result.obstacle }, waitUs: RETRY_REFUSED_US };
      if (result.kind === "failed")
        return { reported: { state, failure: failureOf(result.error) }, waitUs: RETRY_FAILED_US };
      if (result.kind === "switched") {
        const { pausedMs } = result;
        const message = `It was switched to its replicated disks, and was paused for ${pausedMs} ms.`;
        this.#options.onReason(
          { code: "DISKS_SWITCHED", message, facts: { replication: record.id, pausedMs } },
          record.id,
        );
      }
      return { waitUs: Infinity };
    } catch (error) {
      return { reported: { failure: failureOf(error) }, waitUs: RETRY_INTERRUPTED_US };
    }
  }
}
