import { QuorateError, RELOCATE_AFTER_MAXIMUM_MS } from "@quorate/contracts";
import { spanMs } from "@quorate/corosync-conf";

/**
 * Reads a time with a unit, or milliseconds as in the configuration. Returns null for `default`. A small bare number is
 * refused, because it usually means seconds. Throws QuorateError USAGE.
 */
export function parseRelocateAfter(typed: string): number | null {
  const text = typed.trim().toLowerCase();
  if (text === "default") return null;
  const isBare = /^\d+$/.test(text);
  const ms = isBare ? Number(text) : spanMs(text);
  const refusal = (hint: string) =>
    new QuorateError("USAGE", `"${typed}" is not valid for relocate_after.`, hint);
  if (ms === null || ms > RELOCATE_AFTER_MAXIMUM_MS)
    throw refusal("Give a time of at most 24h (30s, 2m), 0, or default.");
  if (isBare && ms > 0 && ms < 1000) throw refusal(`Give a unit: ${ms}s or ${ms}ms.`);
  return ms;
}
