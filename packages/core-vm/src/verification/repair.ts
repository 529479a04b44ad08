/** Decides which blocks a repair may overwrite, and when (ADR 65). */
import type { Span } from "@quorate/contracts";
import type { SeenCopy } from "../replication/state.ts";
import type { DifferingBlock } from "./compare.ts";
import { joined } from "./spans.ts";

/** A batch is one message on the bus, which also carries the leases. Each span in it costs a few processes. */
const BATCH_BLOCKS = 128;
const BATCH_SPANS = 16;

/**
 * Returns why this copy must not be disconnected and overwritten now, in words that follow "because", or null. A
 * primary whose own disk has failed depends on this copy.
 */
export function whyNotOverwritable(
  seen: Pick<SeenCopy, "isPrimary" | "allowsTwoPrimaries" | "disk" | "peer" | "resync"> | undefined,
): string | null {
  if (seen === undefined) return "it is gone";
  if (seen.isPrimary) return "the VM runs on it";
  if (seen.allowsTwoPrimaries) return "the VM is being migrated to it";
  const isInSync = seen.disk === "up-to-date" && seen.peer?.disk === "up-to-date" && seen.resync === null;
  return isInSync ? null : "the two copies are not connected and up to date";
}

/** Divides ascending blocks into batches. */
export function batchesOf(blocks: readonly DifferingBlock[]): DifferingBlock[][] {
  const batches: DifferingBlock[][] = [];
  let spans = 0;
  for (const block of blocks) {
    const batch = batches.at(-1);
    const last = batch?.at(-1);
    if (last === undefined || joined([last, block]).length > 1) spans += 1;
    if (batch !== undefined && batch.length < BATCH_BLOCKS && spans <= BATCH_SPANS) batch.push(block);
    else {
      batches.push([block]);
      spans = 1;
    }
  }
  return batches;
}

/**
 * The parts of a batch that the kept copy, the second of the comparison, still has unchanged. DRBD itself brings over
 * a block that the guest has written since.
 */
export function unchangedSpans(
  batch: readonly DifferingBlock[],
  checksumOf: (block: Span) => string,
): Span[] {
  return joined(batch.filter((block) => checksumOf(block) === block.checksums[1]));
}
