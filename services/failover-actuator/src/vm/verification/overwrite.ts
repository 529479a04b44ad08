/**
 * Overwrites blocks of this host's copy with those of the other copy, below DRBD (ADR 65).
 *
 * The copies are disconnected meanwhile, which the rest of Quorate handles like a failed link. The other copy's bitmap
 * then has each block that the guest writes, and the resync that follows puts those on top of what is written here.
 */
import { setTimeout as delay } from "node:timers/promises";
import { QuorateError, type Span } from "@quorate/contracts";
import {
  batchesOf,
  bytesOf,
  type DifferingBlock,
  joined,
  unchangedSpans,
  whyNotOverwritable,
} from "@quorate/core-vm";
import type { Drbd } from "@quorate/host";
import type { CopyPair } from "./comparison.ts";
import { blockChecksum, msToRead } from "./copy-reader.ts";

/** The core's steps wait for this long, and for one more batch. A failover to this host must not time out. */
const DISCONNECTED_MS = 15_000;
const FETCH_TIMEOUT_MS = 10_000;

export interface OverwriteOptions {
  readonly id: string;
  readonly drbd: Pick<Drbd, "data" | "resources">;
  readonly pair: Pick<CopyPair, "askOther">;
  readonly signal: AbortSignal;
  /** Where the overwritten blocks are saved, and the name of each disk. */
  readonly directory: string;
  readonly targets: readonly string[];
  /** Resolves with the other copy's stamp, when both copies are current and connected. */
  untilReady(): Promise<string>;
  /** Runs `work` while the core takes no step on this copy. */
  exclusively(work: () => Promise<void>): Promise<void>;
  mibPerS(): number;
}

/** Throws QuorateError. */
export async function overwriteBlocks(
  options: OverwriteOptions,
  blocks: readonly DifferingBlock[],
): Promise<void> {
  const { id, drbd, signal } = options;
  const batches = batchesOf(blocks);
  while (batches.length > 0) {
    const stamp = await options.untilReady();
    await options.exclusively(async () => {
      const owner = await drbd.data.owner(id);
      const why = whyNotOverwritable(
        (await drbd.resources.inspect()).find((each) => each.replication === id),
      );
      if (why !== null)
        throw new QuorateError("UNSAFE", `The copy cannot be overwritten, because ${why}.`, "Try again.");
      await drbd.resources.run("disconnect", id);
      const endMs = performance.now() + DISCONNECTED_MS;
      do {
        signal.throwIfAborted();
        await overwriteBatch(options, batches.shift() ?? [], { owner, stamp });
      } while (batches.length > 0 && performance.now() < endMs);
    });
  }
}

async function overwriteBatch(
  { id, drbd, pair, directory, targets, mibPerS }: OverwriteOptions,
  batch: readonly DifferingBlock[],
  { owner, stamp }: { owner: string; stamp: string },
): Promise<void> {
  const spans = joined(batch);
  const texts = await pair.askOther({ kind: "data", spans, stamp }, FETCH_TIMEOUT_MS);
  const fetched = spans.map((span, index) => ({ ...span, data: Buffer.from(texts[index] ?? "", "base64") }));
  const dataOf = ({ volume, offset, bytes }: Span): Buffer => {
    const span = fetched.findLast((each) => each.volume === volume && each.offset <= offset);
    return span?.data.subarray(offset - span.offset, offset - span.offset + bytes) ?? Buffer.alloc(0);
  };
  const writes = unchangedSpans(batch, (block) => blockChecksum(dataOf(block))).map((span) => ({
    ...span,
    data: dataOf(span),
    name: `${targets[span.volume]}-${span.offset}`,
  }));
  await Promise.all([
    drbd.data.overwrite(id, owner, directory, writes),
    delay(msToRead(bytesOf(spans), mibPerS())),
  ]);
}
