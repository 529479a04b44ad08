import { decodeTagged, encodeTagged } from "./tagged-json.ts";

/** Few enough to be packed before the garbage collector takes them for long-lived. */
const BATCH = 8;
/** After a larger batch each item is packed alone: whoever pushes waits for it. */
const LARGE_BYTES = 32_000;

/**
 * A list of plain data that is kept as bytes, outside of V8's heap. What lives there for a minute is copied twice by the
 * garbage collector, and then lies as garbage among the old objects until a full collection. Not by `v8.serialize`: its
 * serializer holds on to all that it was given until such a collection.
 */
export class PackedList<Item> {
  #memory: Buffer;
  /** Where each batch ends in it. */
  #ends: number[] = [];
  #loose: Item[] = [];
  #length = 0;
  #batch = 1;

  /** Of `bytes` only what is written to takes memory. The list grows beyond them if it must. */
  constructor(bytes: number) {
    this.#memory = Buffer.allocUnsafeSlow(bytes);
  }

  get length(): number {
    return this.#length;
  }

  /** Without the newest few. */
  get bytes(): number {
    return this.#ends.at(-1) ?? 0;
  }

  /** Throws when this item, or one of the few before it, is no plain data. */
  push(item: Item): void {
    this.#length += 1;
    if (this.#loose.push(item) < this.#batch) return;
    const batch = encodeTagged(this.#loose.splice(0));
    this.#batch = batch.length > LARGE_BYTES ? 1 : Math.min(BATCH, 2 * this.#batch);
    const end = this.bytes + Buffer.byteLength(batch);
    if (end > this.#memory.length) this.#memory = Buffer.concat([this.#memory], end);
    this.#memory.write(batch, this.bytes);
    this.#ends.push(end);
  }

  /** Its memory is used again. */
  clear(): void {
    this.#ends = [];
    this.#loose = [];
    this.#length = 0;
  }

  /** The items of now, whatever becomes of the list. They are unpacked as they are read. */
  snapshot(): Iterable<Item> {
    const memory = Buffer.from(this.#memory.subarray(0, this.bytes));
    return unpacked(memory, [...this.#ends], [...this.#loose]);
  }
}

function* unpacked<Item>(memory: Buffer, ends: readonly number[], loose: readonly Item[]): Generator<Item> {
  for (const [index, end] of ends.entries())
    yield* decodeTagged(memory.toString("utf8", ends[index - 1] ?? 0, end)) as Item[];
  yield* loose;
}
