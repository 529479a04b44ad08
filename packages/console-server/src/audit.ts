import { type AuditCode, type AuditRecord, type Reason, safeRecord } from "@quorate/contracts";

const WINDOW_MS = 60_000;
/** How many different records of one code each user may cause in a window. All strangers count as one user. */
const RECORDS_PER_WINDOW = { user: 40, stranger: 10 };

interface Window {
  readonly code: AuditCode;
  readonly by: string | null;
  readonly messages: Set<string>;
  readonly timer: NodeJS.Timeout;
  counted: number;
}

/** Writes the console's part of the audit trail. What a client can repeat at no cost is counted beyond a limit. */
export class Audit {
  readonly #write: (reason: Reason) => void;
  readonly #windows = new Map<string, Window>();

  constructor(write: (reason: Reason) => void) {
    this.#write = write;
  }

  /** For commands, of which only a few run at a time. */
  record(record: AuditRecord): void {
    this.#write(safeRecord(record));
  }

  /** Records it, or only counts it if it is a repeat or beyond the limit. */
  recordOrCount(record: AuditRecord): void {
    const window = this.#windowOf(record.code, record.facts.by);
    if (window.messages.has(record.message) || isFull(window)) {
      window.counted += 1;
      return;
    }
    window.messages.add(record.message);
    this.record(record);
  }

  /** Whether `recordOrCount` would leave no trace of this record but a number. */
  wouldOmit({ code, message, facts }: AuditRecord): boolean {
    const window = this.#windowOf(code, facts.by);
    return isFull(window) && !window.messages.has(message);
  }

  close(): void {
    for (const key of this.#windows.keys()) this.#endWindow(key);
  }

  #windowOf(code: AuditCode, by: string | null): Window {
    const key = JSON.stringify([code, by]);
    return this.#windows.getOrInsertComputed(key, () => ({
      ...{ code, by, messages: new Set(), counted: 0 },
      timer: setTimeout(() => this.#endWindow(key), WINDOW_MS).unref(),
    }));
  }

  #endWindow(key: string): void {
    const window = this.#windows.get(key);
    if (window === undefined) return;
    this.#windows.delete(key);
    const { code, by, counted, timer } = window;
    clearTimeout(timer);
    if (counted === 0) return;
    const message = `${counted} more of this kind by ${by ?? "strangers"} in the last minute ${counted === 1 ? "was" : "were"} only counted.`;
    this.record({ code, message, facts: { by, from: null, count: counted } });
  }
}

function isFull({ by, messages }: Window): boolean {
  return messages.size >= RECORDS_PER_WINDOW[by === null ? "stranger" : "user"];
}
