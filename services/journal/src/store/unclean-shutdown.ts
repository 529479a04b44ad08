import { readFileSync } from "node:fs";
import { constants, open } from "node:fs/promises";
import { join } from "node:path";
import type { Reason } from "@quorate/contracts";
import type { JournalStore } from "@quorate/journal-file";

/** After a blackout no host has seen the others go down, so each needs its own record of how long it ran. */
const STAMP_FILE = "journal.alive";
const STAMP_EVERY_MS = 10_000;

/**
 * Returns a reason if the previous boot ended without a clean stop. Returns null after a clean stop, on the first
 * start, and within the same boot.
 */
export function previousEnd(
  store: Pick<JournalStore, "last">,
  { bootId, stateDir, nowMs }: { bootId: string; stateDir: string; nowMs: number },
): Reason | null {
  const last = store.last();
  if (last === null || last.bootId === bootId) return null;
  const supervisor = store.last("supervisor");
  if (supervisor?.event === "node.node_stopped") return null;
  const stampMs = readStamp(stateDir, last.bootId);
  const lastMs = Math.max(last.wallMs, stampMs ?? 0);
  const lastAt = new Date(lastMs).toISOString();
  const when = stampMs === null ? `some time after ${lastAt} (its last journal entry)` : `at about ${lastAt}`;
  return {
    code: "HOST_WENT_DOWN",
    message: `This host went down without a clean shutdown ${when}: power loss, a crash or a reset.`,
    // A duration stays right when another host converts the row to its own clock.
    facts: { lastAt, lastBoot: last.bootId, ...(stampMs === null ? {} : { awayMs: nowMs - lastMs }) },
  };
}

/** Returns null if that boot has left no stamp, as one of an earlier version does. */
function readStamp(stateDir: string, bootId: string): number | null {
  try {
    const [, boot, wallMs] = /^(\S+) (\d{13})\n/.exec(readFileSync(join(stateDir, STAMP_FILE), "utf8")) ?? [];
    return boot === bootId ? Number(wallMs) : null;
  } catch {
    return null;
  }
}

/** Stores that this host is running. */
export class AliveStamp {
  readonly #path: string;
  readonly #bootId: string;
  #dueAtMs = 0;
  #isWriting = false;

  constructor(stateDir: string, bootId: string) {
    this.#path = join(stateDir, STAMP_FILE);
    this.#bootId = bootId;
  }

  /** Never throws, because the journal reports a disk that refuses writes. `nowMs` is monotonic. */
  async renew(nowMs: number, wallMs: number): Promise<void> {
    if (this.#isWriting || nowMs < this.#dueAtMs) return;
    this.#isWriting = true;
    this.#dueAtMs = nowMs + STAMP_EVERY_MS;
    try {
      // One sector is overwritten in place, which needs no commit of the file system's own journal.
      await using file = await open(
        this.#path,
        constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW,
        0o600,
      );
      await file.write(`${this.#bootId} ${wallMs}\n`, 0);
      await file.datasync();
    } catch {
      // The next attempt follows.
    } finally {
      this.#isWriting = false;
    }
  }
}
