/** Builds the list of recent incidents from the journals of all hosts. */
import {
  type HostExplanation,
  accountOf,
  accountText,
  type Outage,
  outagesIn,
  beganMs,
  explain,
  type Explanation,
  failedGuestOf,
  hostsInvolved,
  INCIDENT_FROM,
  type IncidentView,
  type Journal,
  incidentViews,
  summaryOf,
  withGuestOutcome,
  withoutGuesses,
} from "@quorate/queries";

export interface Incident {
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
export function incidentsOf(own: Journal, others: readonly Journal[], limit: number): Incident[] {
  const journals = [own, ...others];
  const allRows = journals.map(({ rows }) => rows);
  return withoutRepeats(incidentViews(own, others, INCIDENT_FROM))
    .slice(-limit)
    .flatMap(({ view, times }) => {
      const repeated = times === 1 ? "" : ` That happened ${times} times in a row; this is the last.`;
      const { rows, headline, vm, since = "" } = withGuestOutcome(view, journals);
      const explanation = { ...explain(rows, headline), since };
      if (isFirstStart(rows, explanation)) return [];
      const accounts = hostsInvolved(explanation).map((node) =>
        accountOf(node, journals.find((journal) => journal.node === node)?.rows ?? [], beganMs(explanation)),
      );
      const away = outagesIn(explanation, allRows);
      const { cause, effect } = summaryOf({ explanation, accounts, away, vm, journals: allRows }, "none");
      return {
        atMs: headline.wallMs,
        sentence: withAccounts(explanation, accounts) + repeated,
        summary: { cause: cause + repeated, effect },
        cause: explanation.cause?.kind ?? null,
        away,
      };
    });
}

/** Keeps the last of a guest's equal failures between two other incidents, so that they do not push those off the list. */
function withoutRepeats(views: readonly IncidentView[]): { view: IncidentView; times: number }[] {
  const counts = new Map<IncidentView, number>();
  const lastOf = new Map<string, IncidentView>();
  for (const view of views) {
    const guest = failedGuestOf(view.headline);
    const key = `${view.headline.code} ${guest}`;
    if (guest === null) lastOf.clear();
    const before = lastOf.get(key);
    counts.set(view, before === undefined ? 1 : (counts.get(before) ?? 0) + 1);
    if (before !== undefined) counts.delete(before);
    lastOf.set(key, view);
  }
  return [...counts].map(([view, times]) => ({ view, times }));
}

function isFirstStart(rows: Journal["rows"], { cause }: Explanation): boolean {
  const first = rows.find(({ event }) => event === "node.node_started" || event === "node.node_stopped");
  return cause?.kind === "started" && cause.rows[0] === first;
}

/**
 * Adds each lost host's own account. To the other hosts a crash and a cut cable look alike; only that host knows which
 * it was.
 */
function withAccounts(explanation: Explanation, accounts: readonly HostExplanation[]): string {
  const { sentence, cause } = withoutGuesses(explanation, accounts);
  const relevant = cause?.sure === undefined ? [] : accounts.filter((account) => account.sentence !== null);
  return [sentence, ...relevant.map(accountText)].join(" ");
}
