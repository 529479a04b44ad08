/**
 * Compares two copies while a guest writes to both (ADR 65). It is a generator of requests, which the caller carries
 * out on both copies.
 */
import { type Span, ZERO_BLOCK } from "@quorate/contracts";
import { bytesOf, covering, spanning, unitsOf } from "./spans.ts";

export const BLOCK_BYTES = 4096;
const PIECE_BYTES = 1024 ** 2;
const CHUNK_BYTES = 16 * PIECE_BYTES;
/** One would do, were it not for a guest that writes the earlier content back. */
const CONFIRMATIONS = 3;
const ROUNDS = 6;
/** These limit the memory that copies take which differ everywhere. */
const SUSPECTS_MAXIMUM = 16_384;
const SPANS_MAXIMUM = 256;

type Pair<Value> = readonly [Value, Value];

export interface DifferingBlock extends Span {
  readonly checksums: Pair<string>;
}

export type CompareRequest =
  /** The answer has each copy's checksums, one for each `unitBytes` of the span. */
  | { kind: "checksums"; span: Span; unitBytes: number }
  /** Waits until the writes that are under way have reached both copies. */
  | { kind: "settle" }
  | { kind: "progress"; doneBytes: number }
  /** These differences last. They are in ascending order. */
  | { kind: "found"; blocks: readonly DifferingBlock[] };

export type CompareAnswer = Pair<readonly string[]> | undefined;

/** `VerificationResult` documents these. */
export interface Comparison {
  comparedBytes: number;
  differingBytes: number;
  zeroBytes: [number, number];
  inFlightBytes: number;
  busyBytes: number;
  spans: Span[];
}

type Steps<Result> = Generator<CompareRequest, Result, CompareAnswer>;

interface Suspect extends DifferingBlock {
  readonly confirmations: number;
}

/** The spans must be ascending, and begin at multiples of `BLOCK_BYTES`. */
export function* compareCopies(spans: readonly Span[]): Steps<Comparison> {
  const result: Comparison = {
    ...{ comparedBytes: 0, differingBytes: 0, inFlightBytes: 0, busyBytes: 0 },
    ...{ zeroBytes: [0, 0], spans: [] },
  };
  let suspects: Suspect[] = [];
  for (const span of spans)
    for (const chunk of unitsOf(span, CHUNK_BYTES)) {
      for (const block of yield* differingBlocks(chunk, [CHUNK_BYTES, PIECE_BYTES, BLOCK_BYTES]))
        suspects.push({ ...block, confirmations: 0 });
      result.comparedBytes += chunk.bytes;
      yield { kind: "progress", doneBytes: result.comparedBytes };
      if (suspects.length < SUSPECTS_MAXIMUM) continue;
      yield* judge(suspects, result);
      suspects = [];
    }
  yield* judge(suspects, result);
  return result;
}

/** Reads each unit that differs again, in the next smaller units. */
function* differingBlocks(span: Span, [unitBytes, ...smaller]: readonly number[]): Steps<DifferingBlock[]> {
  if (unitBytes === undefined) return [];
  if (smaller[0] !== undefined && span.bytes <= smaller[0]) return yield* differingBlocks(span, smaller);
  const units = [...unitsOf(span, unitBytes)];
  const [first = [], second = []] = (yield { kind: "checksums", span, unitBytes }) ?? [];
  const blocks: DifferingBlock[] = [];
  for (const [index, unit] of units.entries()) {
    const [one, other] = [first[index], second[index]];
    if (one === undefined || other === undefined) throw new RangeError("a copy's checksums are incomplete");
    if (one === other) continue;
    if (smaller.length === 0) blocks.push({ ...unit, checksums: [one, other] });
    else blocks.push(...(yield* differingBlocks(unit, smaller)));
  }
  return blocks;
}

/**
 * A write that had reached only one copy has reached both after `settle`. So a difference lasts if neither side has
 * changed across it.
 */
function* judge(suspects: readonly Suspect[], result: Comparison): Steps<void> {
  let open = suspects;
  let lasting: Suspect[] = [];
  for (let round = 0; round < ROUNDS && open.length > 0; round += 1) {
    yield { kind: "settle" };
    const still = yield* readAgain(open);
    result.inFlightBytes += bytesOf(open) - bytesOf(still);
    lasting = [...lasting, ...still.filter(({ confirmations }) => confirmations === CONFIRMATIONS)];
    open = still.filter(({ confirmations }) => confirmations < CONFIRMATIONS);
  }
  result.busyBytes += bytesOf(open);
  if (lasting.length === 0) return;
  lasting.sort((a, b) => a.volume - b.volume || a.offset - b.offset);
  result.differingBytes += bytesOf(lasting);
  for (const side of [0, 1] as const)
    result.zeroBytes[side] += bytesOf(lasting.filter(({ checksums }) => checksums[side] === ZERO_BLOCK));
  result.spans = covering([...result.spans, ...lasting], SPANS_MAXIMUM);
  yield { kind: "found", blocks: lasting };
}

/** Returns those that still differ. */
function* readAgain(suspects: readonly Suspect[]): Steps<Suspect[]> {
  const byPiece = Map.groupBy(
    suspects,
    ({ volume, offset }) => `${volume} ${Math.floor(offset / PIECE_BYTES)}`,
  );
  const still: Suspect[] = [];
  for (const group of byPiece.values()) {
    const [first, last] = [group[0], group.at(-1)];
    if (first === undefined || last === undefined) continue;
    const before = new Map(group.map((suspect) => [suspect.offset, suspect]));
    for (const block of yield* differingBlocks(spanning(first, last), [BLOCK_BYTES])) {
      const known = before.get(block.offset);
      if (known === undefined) continue;
      const isUnchanged = block.checksums.every((checksum, side) => checksum === known.checksums[side]);
      still.push({ ...block, confirmations: isUnchanged ? known.confirmations + 1 : 0 });
    }
  }
  return still;
}
