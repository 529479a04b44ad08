import { join } from "node:path";
import { type Decision, JOURNAL_FILE } from "@quorate/contracts";
import { readJournal } from "@quorate/journal-file";
import type { Bus } from "@quorate/runtime";

/**
 * The most rows in one response. A busy host records a few hundred late timers in the 15 minutes that are requested.
 */
const DECISIONS_LIMIT = 3000;
/** Half of the largest message that the nats-server accepts. */
const ANSWER_LIMIT_BYTES = 4_000_000;

/**
 * Serves this node's journal to `quorate why` on other hosts. It runs here because no lease depends on this process.
 */
export function serveDecisions(bus: Bus, stateDir: string): void {
  bus.serve("config-distributor", "decisions", ({ fromMs, untilMs }) => {
    const rows = readJournal(join(stateDir, JOURNAL_FILE), { fromMs, untilMs, limit: DECISIONS_LIMIT });
    return { nowMs: Date.now(), decisions: newestThatFit(rows) };
  });
}

function newestThatFit(decisions: readonly Decision[]): Decision[] {
  let bytes = 0;
  const first = decisions.findLastIndex((decision) => {
    bytes += Buffer.byteLength(JSON.stringify(decision));
    return bytes > ANSWER_LIMIT_BYTES;
  });
  return decisions.slice(first + 1);
}
