import { constants, writeFile } from "node:fs";
import { join } from "node:path";
import { writeFailure } from "./durable-file.ts";
import { LITTLE_ROOM_BYTES, roomInBytes } from "./room.ts";

const LOOK_MS = 1000;
/** While something is wrong, so that its end is known soon. */
const LOOK_AGAIN_MS = 250;
/** So many good answers in a row end a trouble. */
const GOOD_ANSWERS = 3;
const BLOCK = Buffer.alloc(512, "quorate tries its disk\n");
/** Flushed by the write itself: each call more wakes a thread, and then this one again. */
const WRITE_OVER = constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_DSYNC;

export type DiskAnswer =
  | { kind: "well" }
  | { kind: "full"; roomBytes: number }
  | { kind: "slow"; forMs: number }
  | { kind: "refused"; error: Error };

/**
 * Tries the disk from time to time as a vote would need it: one block written over and flushed, in a thread of its own, so
 * that a disk that hangs holds up nobody. A full one still takes that.
 */
export class DiskWatch {
  readonly #directory: string;
  readonly #path: string;
  readonly #slowMs: () => number;
  readonly #tell: (answer: DiskAnswer) => void;
  #timer: NodeJS.Timeout | undefined;
  #askedAtMs: number | null = null;
  #lookDueMs = Number.POSITIVE_INFINITY;
  /** Since it was asked. */
  #stoodStillMs = 0;
  #good = GOOD_ANSWERS;
  #stopped = false;

  /** `tell` hears every answer that is sure. */
  constructor(directory: string, slowMs: () => number, tell: (answer: DiskAnswer) => void) {
    this.#directory = directory;
    this.#path = join(directory, "disk-watch");
    this.#slowMs = slowMs;
    this.#tell = tell;
    this.#look();
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #look(): void {
    if (this.#stopped) return;
    this.#stoodStillMs += this.#lateMs();
    this.#lookDueMs = Number.POSITIVE_INFINITY;
    const forMs = this.#askedAtMs === null ? 0 : this.#askedForMs(this.#askedAtMs);
    if (this.#askedAtMs === null) void this.#ask();
    else if (forMs > this.#slowMs()) this.#judge({ kind: "slow", forMs });
    const waitMs = this.#good < GOOD_ANSWERS ? LOOK_AGAIN_MS : LOOK_MS;
    this.#lookDueMs = performance.now() + waitMs;
    this.#timer = setTimeout(() => this.#look(), waitMs);
  }

  /** A process that was frozen, or got no processor, must not blame the disk. */
  #askedForMs(askedAtMs: number): number {
    return performance.now() - askedAtMs - this.#stoodStillMs - this.#lateMs();
  }

  #lateMs(): number {
    return Math.max(0, performance.now() - this.#lookDueMs);
  }

  async #ask(): Promise<void> {
    const askedAtMs = performance.now();
    this.#askedAtMs = askedAtMs;
    this.#stoodStillMs = 0;
    const error = await this.#write();
    this.#askedAtMs = null;
    if (this.#stopped) return;
    const forMs = this.#askedForMs(askedAtMs);
    const roomBytes = roomInBytes(this.#directory) ?? LITTLE_ROOM_BYTES;
    if (error !== null) this.#judge({ kind: "refused", error });
    else if (forMs > this.#slowMs()) this.#judge({ kind: "slow", forMs });
    else if (roomBytes < LITTLE_ROOM_BYTES) this.#judge({ kind: "full", roomBytes });
    else this.#judge({ kind: "well" });
  }

  #write(): Promise<Error | null> {
    return new Promise((resolve) => {
      // Node takes flags as a number here too; its types don't say so.
      const flag = WRITE_OVER as unknown as string;
      writeFile(this.#path, BLOCK, { flag, mode: 0o600 }, (error) => {
        // Its first block finds no room on a full disk. Votes have theirs.
        resolve(error === null || error.code === "ENOSPC" ? null : writeFailure(this.#path, error));
      });
    });
  }

  /** One good answer is no proof: a disk that fails does so now and then. */
  #judge(answer: DiskAnswer): void {
    this.#good = answer.kind === "well" ? this.#good + 1 : 0;
    if (answer.kind !== "well" || this.#good >= GOOD_ANSWERS) this.#tell(answer);
  }
}
