import { fstatSync, write, writeSync } from "node:fs";

const NEWLINE = 0x0a;
/** How much output is buffered in memory while the disk hangs. */
const MAX_BUFFERED_CHARACTERS = 1 << 20;
const LAST_WRITE_LIMIT_MS = 200;

/**
 * Writes log lines to a file descriptor. A line that cannot be written (a full disk, or a reader that is gone or too
 * slow) is dropped and counted, because logging must never end a process. The next line that succeeds is preceded by
 * the notice that `lostLine` builds from the count.
 */
export class LogOutput {
  readonly #descriptor: number;
  readonly #lostLine: (count: number, why: string) => string;
  #lost = 0;
  #lastError = "";
  /** The last write ended in the middle of a line. */
  #torn = false;
  #buffered = "";
  /** The number of lines that were dropped because the buffer was full. */
  #dropped = 0;
  /** The file's size before the write in flight, or null if there is none. */
  #sizeBefore: number | null = null;

  constructor(descriptor: number, lostLine: (count: number, why: string) => string) {
    this.#descriptor = descriptor;
    this.#lostLine = lostLine;
  }

  /** Writes synchronously, however long that takes. */
  write(lines: string): void {
    const bytes = this.#bytesOf(lines);
    let written = 0;
    try {
      while (written < bytes.length) written += writeSync(this.#descriptor, bytes, written);
    } catch (error) {
      this.#lastError = (error as NodeJS.ErrnoException).code ?? String(error);
    }
    this.#countLost(lines, bytes, written);
  }

  /** Writes on a worker thread, in order, so that a disk that hangs does not block a process that renews leases. */
  writeAsync(line: string): void {
    if (this.#buffered.length >= MAX_BUFFERED_CHARACTERS) {
      this.#dropped += 1;
      return;
    }
    if (this.#buffered === "") setImmediate(() => this.#writeBuffered());
    this.#buffered += line;
  }

  /**
   * Writes the buffer before the process exits. The final lines must end up last in the file, because the supervisor
   * reports them.
   */
  flush(): void {
    if (this.#buffered === "") return;
    const never = new Int32Array(new SharedArrayBuffer(4));
    // Callbacks no longer run at exit, so only the file's size shows that the write in flight has finished.
    for (let ms = 0; ms < LAST_WRITE_LIMIT_MS && this.#size() === this.#sizeBefore; ms += 1)
      Atomics.wait(never, 0, 0, 1);
    this.write(this.#takeBuffered());
  }

  #writeBuffered(): void {
    if (this.#buffered === "" || this.#sizeBefore !== null) return;
    const lines = this.#takeBuffered();
    const bytes = this.#bytesOf(lines);
    this.#sizeBefore = this.#size();
    write(this.#descriptor, bytes, (error, written) => {
      this.#sizeBefore = null;
      // A short write to a file means that the disk is full.
      this.#lastError = error?.code ?? "ENOSPC";
      this.#countLost(lines, bytes, error === null ? written : 0);
      this.#writeBuffered();
    });
  }

  #size(): number {
    try {
      return fstatSync(this.#descriptor).size;
    } catch {
      // The file system has shut down. The write will report that.
      return 0;
    }
  }

  #takeBuffered(): string {
    const lines =
      this.#buffered + (this.#dropped === 0 ? "" : this.#lostLine(this.#dropped, "the disk is too slow"));
    this.#buffered = "";
    this.#dropped = 0;
    return lines;
  }

  #bytesOf(lines: string): Buffer {
    const before = this.#lost === 0 ? "" : this.#lostLine(this.#lost, this.#lastError);
    return Buffer.from(`${this.#torn ? "\n" : ""}${before}${lines}`);
  }

  #countLost(lines: string, bytes: Buffer, written: number): void {
    if (written > 0) this.#torn = bytes[written - 1] !== NEWLINE;
    const unwritten = bytes.subarray(Math.max(written, bytes.length - Buffer.byteLength(lines)));
    this.#lost =
      unwritten.length === 0 ? 0 : this.#lost + unwritten.filter((byte) => byte === NEWLINE).length;
  }
}
