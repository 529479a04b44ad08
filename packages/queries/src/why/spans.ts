/** Decides which part of the other hosts' journals is fetched. */
import type { JournalRow } from "@quorate/journal-file";
import { lastSeenUpMs } from "../incidents/blackouts.ts";
import { isStart } from "../incidents/rows.ts";
import { BLACKOUT_SPREAD_MS } from "../incidents/timing.ts";
import { choose, NEAR_MS, VM_RECENT_MS } from "./choose.ts";
import { historyOf, type Journal } from "./journal.ts";
import type { PeerLog, TimeSpan } from "./peer-logs.ts";
import { roleAfter } from "./rows.ts";
import type { WhyTarget } from "./target.ts";

/**
 * The margins of the time span requested from peers. They may have noticed an incident earlier, and a host that lost
 * power only records that after it has booted.
 */
const BEFORE_MS = 2 * 60_000;
const AFTER_MS = 15 * 60_000;

/** Returns the time span in which other hosts may know more about the target, or about a newer incident. */
export function spanOf(own: Journal, target: WhyTarget, nowMs: number): TimeSpan {
  // A VM's incident may have begun long ago.
  if (target.kind === "vm") return { fromMs: 0, untilMs: nowMs };
  if (target.kind === "time") {
    const around = { fromMs: target.atMs - NEAR_MS - BEFORE_MS, untilMs: target.atMs + NEAR_MS + AFTER_MS };
    return withDowntimes(own.rows, around);
  }
  const view = choose(historyOf([own]), target)?.view;
  if (view === undefined) return { fromMs: 0, untilMs: nowMs };
  const { headline, incident, vm } = view;
  const atMs = Math.min(headline.wallMs, incident?.first.wallMs ?? headline.wallMs);
  return withDowntimes(own.rows, {
    fromMs: atMs - BEFORE_MS - (vm === undefined ? 0 : VM_RECENT_MS),
    untilMs: target.kind === "term" ? headline.wallMs + AFTER_MS : nowMs,
  });
}

/** Widens a span that touches a time at which this host was down, because the others may have been down too. */
export function withDowntimes(rows: readonly JournalRow[], span: TimeSpan): TimeSpan {
  let { fromMs, untilMs } = span;
  for (const [index, row] of rows.entries()) {
    if (row.code !== "HOST_WENT_DOWN") continue;
    // A host that was cut off before it went down was removed when it lost its role.
    const role = rows
      .slice(0, index)
      .findLast((each) => each.bootId !== row.bootId && roleAfter(each) !== null);
    const cutOffMs = role !== undefined && roleAfter(role) === "suspended" ? role.wallMs : row.wallMs;
    const downMs = Math.min(lastSeenUpMs(row) ?? 0, cutOffMs) - BLACKOUT_SPREAD_MS;
    if (downMs > span.untilMs || row.wallMs + AFTER_MS < span.fromMs) continue;
    fromMs = Math.min(fromMs, downMs);
    untilMs = Math.max(untilMs, row.wallMs + AFTER_MS);
  }
  return { fromMs: Math.max(0, fromMs), untilMs };
}

/**
 * Fetches the other hosts' decisions in the span. A host sends only its newest, and starting many VMs may have displaced
 * its boot. So a host whose answer begins after this one's last boot is asked again for the time before.
 */
export async function logsSinceDowntime(
  rows: readonly JournalRow[],
  span: TimeSpan,
  ask: (span: TimeSpan) => Promise<PeerLog[]>,
): Promise<PeerLog[]> {
  const logs = await ask(span);
  const report = rows.findLast(({ code, wallMs }) => code === "HOST_WENT_DOWN" && wallMs <= span.untilMs);
  if (report === undefined || report.wallMs < span.fromMs) return logs;
  const found = rows.find(
    ({ bootId, event }) => bootId === report.bootId && event === "quorum.master_changed",
  );
  const isCut = ({ decisions: [first] }: PeerLog) =>
    first !== undefined && first.wallMs > report.wallMs && !isStart(first);
  if (found === undefined || !logs.some(isCut)) return logs;
  const earlier = await ask({ fromMs: span.fromMs, untilMs: found.wallMs });
  return logs.map((log) => {
    const known = new Set(log.decisions.map(({ run, seq }) => `${run} ${seq}`));
    const more = earlier.find(({ node }) => node === log.node)?.decisions ?? [];
    return {
      ...log,
      decisions: [...more.filter(({ run, seq }) => !known.has(`${run} ${seq}`)), ...log.decisions],
    };
  });
}
