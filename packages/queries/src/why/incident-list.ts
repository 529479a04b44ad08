/** Builds the list of recent incidents from the journals of all hosts. */
import type { NodeId } from "@quorate/contracts";
import { accountText } from "./accounts.ts";
import { lossBefore } from "./choose.ts";
import { INCIDENT_FROM } from "./headlines.ts";
import { Views } from "./incident-views.ts";
import { historyOf, type IncidentView, type Journal } from "./journal.ts";
import { type Report, reportOf } from "./report.ts";
import type { Extent, Outage } from "./schema.ts";

export interface ListedIncident extends Extent {
  atMs: number;
  /** What happened and why. If a lost host has returned, its own account follows. */
  sentence: string;
  /** The first two lines of `quorate why`. */
  summary: { cause: string; effect: string };
  cause: string | null;
  /** The outages of the incident, as far as the journals show them. */
  away: Outage[];
}

/** Returns the newest `limit` incidents, oldest first. */
export function listedIncidents(
  own: Journal,
  others: readonly Journal[],
  limit: number,
  witness: NodeId | null = null,
): ListedIncident[] {
  const history = historyOf([own, ...others], witness);
  const logs = history.journals.map((journal) => ({ ...journal, problem: null }));
  const views = new Views(history);
  return withoutRepeats(views.all(INCIDENT_FROM).filter((view) => lossBefore(view, views, history) === null))
    .slice(-limit)
    .flatMap(({ view, times }) => {
      const repeated = times === 1 ? "" : ` That happened ${times} times in a row; this is the last.`;
      const report = reportOf({ ...view, newMaster: null }, logs, "none");
      if (isFirstStart(view, report)) return [];
      const { explanation, summary, away, extent } = report;
      return {
        atMs: view.headline.wallMs,
        sentence: withAccounts(report) + repeated,
        summary: { cause: summary.cause + repeated, effect: summary.effect },
        cause: explanation.cause?.kind ?? null,
        away,
        ...extent,
      };
    });
}

/** Keeps the last of a VM's equal failures between two other incidents, so that they do not push those off the list. */
function withoutRepeats(views: readonly IncidentView[]): { view: IncidentView; times: number }[] {
  const counts = new Map<IncidentView, number>();
  const lastOf = new Map<string, IncidentView>();
  for (const view of views) {
    const key = `${view.headline.code} ${view.headline.facts["how"]} ${view.vm?.name}`;
    if (view.vm === undefined) lastOf.clear();
    const before = lastOf.get(key);
    counts.set(view, before === undefined ? 1 : (counts.get(before) ?? 0) + 1);
    if (before !== undefined) counts.delete(before);
    lastOf.set(key, view);
  }
  return [...counts].map(([view, times]) => ({ view, times }));
}

function isFirstStart({ rows }: IncidentView, { explanation: { cause } }: Report): boolean {
  const first = rows.find(({ event }) => event === "node.node_started" || event === "node.node_stopped");
  return cause?.kind === "started" && cause.rows[0] === first;
}

/**
 * Adds each lost host's own account. To the other hosts a crash and a cut cable look alike; only that host knows which
 * it was.
 */
function withAccounts({ explanation: { sentence, cause }, accounts }: Report): string {
  const relevant = cause?.sure === undefined ? [] : accounts.filter((account) => account.sentence !== null);
  return [sentence, ...relevant.map(accountText)].join(" ");
}
