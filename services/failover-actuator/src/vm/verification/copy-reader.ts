import { createHash } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { assertNever, type CopyQuestion, QuorateError, ZERO_BLOCK } from "@quorate/contracts";
import { BLOCK_BYTES, unitsOf } from "@quorate/core-vm";
import type { Drbd } from "@quorate/host";

const ZEROS = Buffer.alloc(BLOCK_BYTES);

export function blockChecksum(block: Buffer): string {
  if (block.equals(ZEROS.subarray(0, block.length))) return ZERO_BLOCK;
  return createHash("sha256").update(block).digest("base64").slice(0, 16);
}

export function msToRead(bytes: number, mibPerS: number): number {
  return (bytes / 1024 ** 2 / mibPerS) * 1000;
}

/** Answers the questions about this host's copies. All comparisons share its bandwidth. */
export class CopyReader {
  readonly #drbd: Pick<Drbd, "data" | "resources">;
  readonly #mibPerS: () => number;
  #nextTurnAtMs = 0;

  constructor(drbd: Pick<Drbd, "data" | "resources">, mibPerS: () => number) {
    this.#drbd = drbd;
    this.#mibPerS = mibPerS;
  }

  /** Throws QuorateError. */
  async answer(id: string, question: CopyQuestion): Promise<string[]> {
    const { data, resources } = this.#drbd;
    switch (question.kind) {
      case "checksums": {
        const { span, unitBytes } = question;
        await this.#turn(span.bytes);
        const units = [...unitsOf(span, unitBytes)];
        // The bulk is hashed outside this process, which renews leases. A process for each block would take too long.
        if (unitBytes > BLOCK_BYTES) return data.checksums(id, units);
        const [read = Buffer.alloc(0)] = await data.read(id, [span]);
        return units.map(({ offset, bytes }) =>
          blockChecksum(read.subarray(offset - span.offset, offset - span.offset + bytes)),
        );
      }
      case "settle":
        await data.settle(id);
        return [];
      case "data": {
        const read = await data.read(id, question.spans);
        // Inspected after the read, this shows that the disk has not failed or been replaced in between.
        const seen = (await resources.inspect()).find(({ replication }) => replication === id);
        if (seen?.stamp === question.stamp && seen.disk === "up-to-date")
          return read.map((each) => each.toString("base64"));
        throw new QuorateError("UNSAFE", "The copy to keep is no longer up to date.", "See: quorate vm list");
      }
      default:
        return assertNever(question);
    }
  }

  async #turn(bytes: number): Promise<void> {
    const nowMs = performance.now();
    const atMs = Math.max(nowMs, this.#nextTurnAtMs);
    this.#nextTurnAtMs = atMs + msToRead(bytes, this.#mibPerS());
    if (atMs > nowMs) await delay(atMs - nowMs, null, { ref: false });
  }
}
