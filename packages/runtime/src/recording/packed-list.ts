import { decodeTagged, encodeTagged } from "./tagged-json.ts";

/** Batches are small, so that items are packed before the garbage collector promotes them to the old generation. */
const BATCH = 8;
/** After a batch larger than this, items are packed one at a time, because `push` blocks while it packs. */
const LARGE_BYTES = 32_000;

/**
 * A list of plain data that is stored as bytes outside V8's heap. Objects that live on the heap for a minute are copied
 * twice by the garbage collector, and then stay in the old generation until a full collection. It does not use
 * `v8.serialize`, whose serializer retains its input until such a collection.
 */
export class PackedList<Item> {
  #memory: Buffer;
  /** The end offset of each batch in `#memory`. */
  #ends: number[] = [];
  #pending: Item[] = [];
  #length = 0;
  #batch = 1;

  /** Reserves `bytes`, of which only the pages that are written use memory. The list grows beyond that if necessary. */
  constructor(bytes: number) {
    this.#memory = Buffer.allocUnsafeSlow(bytes);
  }

  get length(): number {
    return this.#length;
  }

  /** The size of the packed items. The newest few may not be packed yet. */
  get bytes(): number {
    return this.#ends.at(-1) ?? 0;
  }

  /** Throws if this item, or an earlier one in its batch, is not plain data. */
  push(item: Item): void {
    this.#length += 1;
    if (this.#pending.push(item) < this.#batch) return;
    const batch = encodeTagged(this.#pending.splice(0));
    this.#batch = batch.length > LARGE_BYTES ? 1 : Math.min(BATCH, 2 * this.#batch);
    const end = this.bytes + Buffer.byteLength(batch);
    if (end > this.#memory.length) this.#memory = Buffer.concat([this.#memory], end);
    this.#memory.write(batch, this.bytes);
    this.#ends.push(end);
  }

  /** Empties the list and reuses its buffer. */
  clear(): void {
    this.#ends = [];
    this.#pending = [];
    this.#length = 0;
  }

  /** Returns a snapshot of the current items, which are unpacked lazily. */
  snapshot(): Iterable<Item> {
    const memory = Buffer.from(this.#memory.subarray(0, this.bytes));
    return unpacked(memory, [...this.#ends], [...this.#pending]);
  }
}

function* unpacked<Item>(memory: Buffer, ends: readonly number[], pending: readonly Item[]): Generator<Item> {
  for (const [index, end] of ends.entries())
    yield* decodeTagged(memory.toString("utf8", ends[index - 1] ?? 0, end)) as Item[];
  yield* pending;
}
