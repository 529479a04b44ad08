import { type Span, ZERO_BLOCK } from "@quorate/contracts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  BLOCK_BYTES,
  type CompareAnswer,
  compareCopies,
  type DifferingBlock,
} from "../../src/verification/compare.ts";
import { batchesOf, unchangedSpans } from "../../src/verification/repair.ts";
import { bytesOf, joined, unitsOf } from "../../src/verification/spans.ts";

const MIB = 1024 ** 2;
/** It ends with a short block. */
const DISK: Span = { volume: 0, offset: 0, bytes: 17 * MIB + 512 };
const LAST_BLOCK = (17 * MIB) / BLOCK_BYTES;

/** Two copies, as the content of each block that is not all zeros. A write reaches the second one only at `settle`. */
class Copies {
  readonly sides = [new Map<number, string>(), new Map<number, string>()] as const;
  readonly found: DifferingBlock[] = [];
  readBytes = 0;
  #pending: [number, string][] = [];
  #writes = 0;

  write(block: number): void {
    this.#writes += 1;
    this.sides[0].set(block, `write ${this.#writes}`);
    this.#pending.push([block, `write ${this.#writes}`]);
  }

  /** `beforeRead` is the guest. */
  compare(disk: Span, beforeRead: (count: number) => void = () => {}) {
    const steps = compareCopies([disk]);
    for (let reads = 0, step = steps.next(); ;) {
      if (step.done === true) return step.value;
      const request = step.value;
      let answer: CompareAnswer;
      if (request.kind === "settle") for (const write of this.#pending.splice(0)) this.sides[1].set(...write);
      if (request.kind === "found") this.found.push(...request.blocks);
      if (request.kind === "checksums") {
        beforeRead(reads++);
        this.readBytes += request.span.bytes;
        const of = (side: 0 | 1) =>
          [...unitsOf(request.span, request.unitBytes)].map((unit) => this.#sum(side, unit));
        answer = [of(0), of(1)];
      }
      step = steps.next(answer);
    }
  }

  #sum(side: 0 | 1, unit: Span): string {
    const blocks = [...unitsOf(unit, BLOCK_BYTES)];
    return blocks.map(({ offset }) => this.sides[side].get(offset / BLOCK_BYTES) ?? ZERO_BLOCK).join();
  }
}

describe("the comparison of two copies", () => {
  it("reads equal copies once", () => {
    const copies = new Copies();
    expect(copies.compare(DISK)).toMatchObject({ comparedBytes: DISK.bytes, differingBytes: 0, spans: [] });
    expect(copies.readBytes).toBe(DISK.bytes);
  });

  it("finds each hole, and no block that the guest has written meanwhile", async () => {
    const block = fc.oneof(fc.nat(LAST_BLOCK), fc.constantFrom(0, 1, 255, 256, 4095, 4096, LAST_BLOCK));
    const writes = fc.array(fc.array(block, { maxLength: 3 }), { maxLength: 30 });
    await fc.assert(
      fc.property(fc.uniqueArray(block, { maxLength: 5 }), writes, (holes, guest) => {
        const copies = new Copies();
        const untouched = holes.filter((hole) => !guest.flat().includes(hole)).sort((a, b) => a - b);
        for (const hole of untouched) copies.sides[0].set(hole, "lost");
        const result = copies.compare(DISK, (count) => guest[count]?.forEach((each) => copies.write(each)));
        expect(copies.found.map(({ offset }) => offset / BLOCK_BYTES)).toEqual(untouched);
        const bytes = bytesOf(copies.found);
        expect(result).toMatchObject({
          differingBytes: bytes,
          zeroBytes: [0, bytes],
          spans: joined(copies.found),
        });
      }),
      { numRuns: 60 },
    );
  });

  it("tells a write that was under way from a block that is rewritten all the time", () => {
    const copies = new Copies();
    copies.write(7);
    const result = copies.compare(DISK, () => copies.write(9));
    expect(result).toMatchObject({ differingBytes: 0, inFlightBytes: BLOCK_BYTES, busyBytes: BLOCK_BYTES });
  });

  it("covers any number of differences with a few spans", () => {
    const copies = new Copies();
    const disk = { ...DISK, bytes: 144 * MIB };
    for (let block = 0; block < disk.bytes / BLOCK_BYTES; block += 2) copies.sides[1].set(block, "damaged");
    const { differingBytes, spans } = copies.compare(disk);
    expect(differingBytes).toBe(disk.bytes / 2);
    expect(spans).toEqual([{ ...disk, bytes: disk.bytes - BLOCK_BYTES }]);
  });
});

describe("a repair", () => {
  const blockAt = (index: number): DifferingBlock => ({
    ...{ volume: 0, offset: index * BLOCK_BYTES, bytes: BLOCK_BYTES },
    checksums: ["damaged", `kept ${index}`],
  });

  it("fetches every block once, in small messages", () => {
    const blocks = Array.from({ length: 400 }, (_, index) => blockAt(index < 300 ? index : 2 * index));
    const batches = batchesOf(blocks);
    expect(batches.flat()).toEqual(blocks);
    expect(Math.max(...batches.map(bytesOf))).toBe(MIB / 2);
    expect(Math.max(...batches.map((batch) => joined(batch).length))).toBe(16);
  });

  it("leaves out a block that the guest has written since the comparison", () => {
    const now = ({ offset }: Span) => (offset === BLOCK_BYTES ? "new" : `kept ${offset / BLOCK_BYTES}`);
    expect(unchangedSpans([0, 1, 2, 3].map(blockAt), now)).toEqual([
      { volume: 0, offset: 0, bytes: BLOCK_BYTES },
      { volume: 0, offset: 2 * BLOCK_BYTES, bytes: 2 * BLOCK_BYTES },
    ]);
  });
});
