import { constants, writeFile } from "node:fs";
import { join } from "node:path";
import { writeFailure } from "./durable-file.ts";
import { LOW_SPACE_BYTES, freeSpaceBytes } from "./free-space.ts";

const PROBE_INTERVAL_MS = 1000;
/** The interval while the disk is unhealthy. It is shorter, so that a recovery is noticed soon. */
const UNHEALTHY_PROBE_INTERVAL_MS = 250;
/** The disk counts as healthy again after this many good probes in a row. */
const GOOD_PROBES_TO_RECOVER = 3;
const BLOCK = Buffer.alloc(512, "quorate tries its disk\n");
/** O_DSYNC makes the write itself flush. A separate fsync would wake a worker thread, and then this one, once more. */
const OVERWRITE_FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_DSYNC;

export type DiskProbeResult =
  | { kind: "well" }
  | { kind: "full"; roomBytes: number }
  | { kind: "slow"; forMs: number }
  | { kind: "refused"; error: Error };

/**
 * Probes the disk periodically with the I/O that a vote needs: it overwrites and flushes one block, which succeeds even
 * on a full disk. The write runs on a worker thread, so a disk that hangs does not block the event loop.
 */
export class DiskWatch {
  readonly #directory: string;
  readonly #path: string;
  readonly #slowMs: () => number;
  readonly #onResult: (result: DiskProbeResult) => void;
  #timer: NodeJS.Timeout | undefined;
  #probeStartedAtMs: number | null = null;
  #tickDueMs = Number.POSITIVE_INFINITY;
  /** How long this process has stalled since the current probe started. */
  #stalledMs = 0;
  #goodProbes = GOOD_PROBES_TO_RECOVER;
  /** When the last two slow probes ended, the newest first. */
  #slowAtMs: readonly [number, number] = [-Infinity, -Infinity];
  #stopped = false;

  /** `onResult` receives every bad result, and good results once the disk counts as healthy. */
  constructor(directory: string, slowMs: () => number, onResult: (result: DiskProbeResult) => void) {
    this.#directory = directory;
    this.#path = join(directory, "disk-watch");
    this.#slowMs = slowMs;
    this.#onResult = onResult;
    this.#tick();
  }

  /** Whether a probe was slow within `withinMs`, and another as shortly before it. A disk that hung once is not saturated. */
  isSaturated(withinMs: number): boolean {
    const [lastMs, beforeMs] = this.#slowAtMs;
    return performance.now() - lastMs < withinMs && lastMs - beforeMs < withinMs;
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #tick(): void {
    if (this.#stopped) return;
    this.#stalledMs += this.#lateMs();
    this.#tickDueMs = Number.POSITIVE_INFINITY;
    const forMs = this.#probeStartedAtMs === null ? 0 : this.#probeDurationMs(this.#probeStartedAtMs);
    if (this.#probeStartedAtMs === null) void this.#probe();
    else if (forMs > this.#slowMs()) this.#evaluate({ kind: "slow", forMs });
    const waitMs =
      this.#goodProbes < GOOD_PROBES_TO_RECOVER ? UNHEALTHY_PROBE_INTERVAL_MS : PROBE_INTERVAL_MS;
    this.#tickDueMs = performance.now() + waitMs;
    this.#timer = setTimeout(() => this.#tick(), waitMs);
  }

  /** Subtracts this process's own stalls, so that a freeze or a lack of CPU is not blamed on the disk. */
  #probeDurationMs(startedAtMs: number): number {
    return performance.now() - startedAtMs - this.#stalledMs - this.#lateMs();
  }

  #lateMs(): number {
    return Math.max(0, performance.now() - this.#tickDueMs);
  }

  async #probe(): Promise<void> {
    const startedAtMs = performance.now();
    this.#probeStartedAtMs = startedAtMs;
    this.#stalledMs = 0;
    const error = await this.#write();
    this.#probeStartedAtMs = null;
    if (this.#stopped) return;
    const forMs = this.#probeDurationMs(startedAtMs);
    const roomBytes = freeSpaceBytes(this.#directory) ?? LOW_SPACE_BYTES;
    const isSlow = forMs > this.#slowMs();
    if (isSlow) this.#slowAtMs = [performance.now(), this.#slowAtMs[0]];
    if (error !== null) this.#evaluate({ kind: "refused", error });
    else if (isSlow) this.#evaluate({ kind: "slow", forMs });
    else if (roomBytes < LOW_SPACE_BYTES) this.#evaluate({ kind: "full", roomBytes });
    else this.#evaluate({ kind: "well" });
  }

  #write(): Promise<Error | null> {
    return new Promise((resolve) => {
      // Node also accepts numeric flags here, although its types do not declare that.
      const flag = OVERWRITE_FLAGS as unknown as string;
      writeFile(this.#path, BLOCK, { flag, mode: 0o600 }, (error) => {
        // ENOSPC is not a failure: the probe's first block may not fit on a full disk, but the votes' blocks are
        // already allocated.
        resolve(error === null || error.code === "ENOSPC" ? null : writeFailure(this.#path, error));
      });
    });
  }

  /** One good probe proves nothing, because disks often fail intermittently. */
  #evaluate(result: DiskProbeResult): void {
    this.#goodProbes = result.kind === "well" ? this.#goodProbes + 1 : 0;
    if (result.kind !== "well" || this.#goodProbes >= GOOD_PROBES_TO_RECOVER) this.#onResult(result);
  }
}
