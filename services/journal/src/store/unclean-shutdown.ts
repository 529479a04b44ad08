import type { Reason } from "@quorate/contracts";
import type { JournalStore } from "@quorate/journal-file";

/**
 * Returns a reason if the previous boot ended without a clean stop. Returns null after a clean stop, on the first
 * start, and within the same boot.
 */
export function previousEnd(store: JournalStore, bootId: string): Reason | null {
  const last = store.last();
  if (last === null || last.bootId === bootId) return null;
  const supervisor = store.last("supervisor");
  if (supervisor?.event === "node.node_stopped") return null;
  const lastAt = new Date(last.wallMs).toISOString();
  return {
    code: "HOST_WENT_DOWN",
    message: `This host went down without a clean shutdown some time after ${lastAt} (its last journal entry): power loss, a crash or a reset.`,
    facts: { lastAt, lastBoot: last.bootId },
  };
}
