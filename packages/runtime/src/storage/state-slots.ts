import { createHash } from "node:crypto";
import { closeSync, constants, fdatasyncSync, fstatSync, openSync, writeSync } from "node:fs";
import { writeFailure, writeFileDurablySync } from "./durable-file.ts";

/**
 * A state file with two slots of equal size that are written alternately, so that a crash during a write leaves the
 * other slot intact. A slot consists of lines of one sector each, and every line carries the write's number and a
 * digest:
 * `quorate-state 2 <number> <a part of the JSON, padded with blanks> <first half of the line's SHA-256>`
 * Disks write sectors atomically. So valid lines with different numbers are an interrupted write, which was never
 * acknowledged, and the other slot is used. An invalid line means disk damage, and the whole file is rejected.
 */
const SECTOR_BYTES = 512;
/** Slots are aligned to 4 KiB blocks, so that writing one never touches the other. */
const BLOCK_SECTORS = 8;
const MARK = "quorate-state 2 ";
const NUMBER_DIGITS = 15;
const DIGEST_DIGITS = 32;
const PART_BYTES = SECTOR_BYTES - MARK.length - NUMBER_DIGITS - DIGEST_DIGITS - 3;

type ReadSlots = { kind: "whole"; state: unknown } | { kind: "torn" } | { kind: "damaged"; line: number };

export function isInSlots(bytes: Buffer): boolean {
  return bytes.subarray(0, MARK.length).toString("latin1") === MARK;
}

/** Returns the newest state that was written completely. */
export function readSlots(bytes: Buffer): ReadSlots {
  const slotBytes = bytes.length / 2;
  if (slotBytes === 0 || slotBytes % (BLOCK_SECTORS * SECTOR_BYTES) !== 0) return { kind: "torn" };
  let newest = { number: -1, json: "" };
  for (const from of [0, slotBytes]) {
    const numbers = new Set<number>();
    let json = "";
    for (let at = from; at < from + slotBytes; at += SECTOR_BYTES) {
      const line = bytes.subarray(at, at + SECTOR_BYTES).toString("latin1");
      const number = Number(line.slice(MARK.length, MARK.length + NUMBER_DIGITS));
      const part = line.slice(MARK.length + NUMBER_DIGITS + 1, -DIGEST_DIGITS - 2);
      if (line !== sector(number, part)) return { kind: "damaged", line: at / SECTOR_BYTES + 1 };
      numbers.add(number);
      json += part;
    }
    const [number = -1] = numbers;
    if (numbers.size === 1 && number > newest.number) newest = { number, json };
  }
  try {
    return { kind: "whole", state: JSON.parse(newest.json) };
  } catch {
    // No slot is complete, or the file was truncated to a size at which each half looks like a slot.
    return { kind: "torn" };
  }
}

function sector(number: number, part: string): string {
  const text = `${MARK}${String(number).padStart(NUMBER_DIGITS, "0")} ${part.padEnd(PART_BYTES)}`;
  const digest = createHash("sha256").update(text, "latin1").digest("hex").slice(0, DIGEST_DIGITS);
  return `${text} ${digest}\n`;
}

function slot(number: number, state: unknown): Buffer {
  const json = JSON.stringify(state).replace(/[^ -~]/g, escaped);
  const sectors = Math.ceil(json.length / PART_BYTES / BLOCK_SECTORS) * BLOCK_SECTORS;
  const lines = Array.from({ length: sectors }, (_, index) =>
    sector(number, json.slice(index * PART_BYTES, (index + 1) * PART_BYTES)),
  );
  return Buffer.from(lines.join(""), "latin1");
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/**
 * Writes state that other nodes wait for, such as a vote, with low latency. Overwriting a file's existing blocks takes
 * one write and one flush. Creating and renaming a file takes three times that, and waits for kernel workers that do
 * not have this process's priority (docs/adr/0028). `readStateFile` reads the file. Only one process may write it.
 */
export class TwoSlotStateFile {
  readonly #path: string;
  #number = 0;
  #slotBytes = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /**
   * The state is durable when this returns. Throws QuorateError DISK_FULL, in which case the previous state is intact.
   */
  write(state: unknown): void {
    const number = this.#number + 1;
    const bytes = slot(number, state);
    const slotBytes = this.#slotBytes;
    // A failed write leaves its slot in an unknown state, so the next write then creates a new file.
    this.#slotBytes = 0;
    // A new file is also created for the first write, when the slot size changes, and when the file was removed.
    if (bytes.length !== slotBytes || !this.#overwrite(number % 2, bytes))
      writeFileDurablySync(this.#path, Buffer.concat([bytes, bytes]));
    this.#slotBytes = bytes.length;
    this.#number = number;
  }

  #overwrite(index: number, bytes: Buffer): boolean {
    try {
      const file = openSync(this.#path, constants.O_WRONLY | constants.O_NOFOLLOW);
      try {
        if (fstatSync(file).size !== 2 * bytes.length) return false;
        for (let done = 0; done < bytes.length;)
          done += writeSync(file, bytes, done, bytes.length - done, index * bytes.length + done);
        fdatasyncSync(file);
        return true;
      } finally {
        closeSync(file);
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
      throw writeFailure(this.#path, error);
    }
  }
}
