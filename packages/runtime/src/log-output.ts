import { fstatSync, write, writeSync } from "node:fs";

const NEWLINE = 0x0a;
/** So much waits in memory for a disk that hangs. */
const WAITING_MOST_CHARACTERS = 1 << 20;
const LAST_WRITE_LIMIT_MS = 200;

/**
 * Writes log lines to a file descriptor. A line that the descriptor does not take (a full disk, a reader that has gone or
 * does not keep up) is given up and counted: no process ends for its log. The first line that goes out again is preceded
 * by what `lostLine` makes of the count.
 */
export class LogOutput {
  readonly #descriptor: number;
  readonly #lostLine: (count: number, why: string) => string;
  #lost = 0;
  #why = "";
  /** A line was cut off in its middle. */
  #torn = false;
  #waiting = "";
  /** Lines after those that wait, for which there was no room. */
  #dropped = 0;
  /** The file's size before the write that is under way; null: none is. */
  #sizeBefore: number | null = null;

  constructor(descriptor: number, lostLine: (count: number, why: string) => string) {
    this.#descriptor = descriptor;
    this.#lostLine = lostLine;
  }

  /** At once, however long the descriptor takes. */
  write(lines: string): void {
    const bytes = this.#bytesOf(lines);
    let written = 0;
    try {
      while (written < bytes.length) written += writeSync(this.#descriptor, bytes, written);
    } catch (error) {
      this.#why = (error as NodeJS.ErrnoException).code ?? String(error);
    }
    this.#count(lines, bytes, written);
  }

  /** By another thread, in order: a disk that hangs must not hold up who renews leases. */
  writeAside(line: string): void {
    if (this.#waiting.length >= WAITING_MOST_CHARACTERS) {
      this.#dropped += 1;
      return;
    }
    if (this.#waiting === "") setImmediate(() => this.#writeWaiting());
    this.#waiting += line;
  }

  /** For a process that ends. Its last words come last: the supervisor tells them. */
  flush(): void {
    if (this.#waiting === "") return;
    const never = new Int32Array(new SharedArrayBuffer(4));
    // No callback runs any more: only the file shows that the other thread is done.
    for (let ms = 0; ms < LAST_WRITE_LIMIT_MS && this.#size() === this.#sizeBefore; ms += 1)
      Atomics.wait(never, 0, 0, 1);
    this.write(this.#takeWaiting());
  }

  #writeWaiting(): void {
    if (this.#waiting === "" || this.#sizeBefore !== null) return;
    const lines = this.#takeWaiting();
    const bytes = this.#bytesOf(lines);
    this.#sizeBefore = this.#size();
    write(this.#descriptor, bytes, (error, written) => {
      this.#sizeBefore = null;
      // A file takes a part only when there is no room for the rest.
      this.#why = error?.code ?? "ENOSPC";
      this.#count(lines, bytes, error === null ? written : 0);
      this.#writeWaiting();
    });
  }

  #size(): number {
    try {
      return fstatSync(this.#descriptor).size;
    } catch {
      // A file system that has shut itself down: the write will say so.
      return 0;
    }
  }

  #takeWaiting(): string {
    const lines =
      this.#waiting + (this.#dropped === 0 ? "" : this.#lostLine(this.#dropped, "the disk is too slow"));
    this.#waiting = "";
    this.#dropped = 0;
    return lines;
  }

  #bytesOf(lines: string): Buffer {
    const before = this.#lost === 0 ? "" : this.#lostLine(this.#lost, this.#why);
    return Buffer.from(`${this.#torn ? "\n" : ""}${before}${lines}`);
  }

  #count(lines: string, bytes: Buffer, written: number): void {
    if (written > 0) this.#torn = bytes[written - 1] !== NEWLINE;
    const unwritten = bytes.subarray(Math.max(written, bytes.length - Buffer.byteLength(lines)));
    this.#lost =
      unwritten.length === 0 ? 0 : this.#lost + unwritten.filter((byte) => byte === NEWLINE).length;
  }
}
