/** Builds the list of recent incidents from the journals of all hosts. */
import {
  accountOf,
  accountText,
  type Outage,
  outagesIn,
  beganMs,
  explain,
  type Explanation,
  hostsInvolved,
  INCIDENT_FROM,
  type Journal,
  incidentViews,
  withoutGuesses,
} from "@quorate/queries";

/** What a host records later than this belongs to another incident, except for its boot after a failure. */
const SAME_INCIDENT_MS = 15 * 60_000;

export interface Incident {
  atMs: number;
  /** What happened and why. If a lost host has returned, its own account follows. */
  sentence: string;
  cause: string | null;
  /** The outages of the incident, as far as the journals show them. */
  away: Outage[];
}

/** Returns the newest `limit` incidents, oldest first. */
export function incidentsOf(own: Journal, others: readonly Journal[], limit: number): Incident[] {
  const journals = [own, ...others];
  const allRows = journals.map(({ rows }) => rows);
  return incidentViews(own, others, INCIDENT_FROM)
    .slice(-limit)
    .flatMap(({ rows, headline }) => {
      const explanation = explain(rows, headline);
      if (isFirstStart(rows, explanation)) return [];
      const sentence = withAccounts(explanation, journals);
      const away = outagesIn(explanation, allRows);
      return { atMs: headline.wallMs, sentence, cause: explanation.cause?.kind ?? null, away };
    });
}

function isFirstStart(rows: Journal["rows"], { cause }: Explanation): boolean {
  const first = rows.find(({ event }) => event === "node.node_started" || event === "node.node_stopped");
  return cause?.kind === "started" && cause.rows[0] === first;
}

/**
 * Adds each lost host's own account. To the other hosts a crash and a cut cable look alike; only that host knows which
 * it was.
 */
function withAccounts(explanation: Explanation, journals: readonly Journal[]): string {
  const sinceMs = beganMs(explanation);
  const untilMs = explanation.decision.wallMs + SAME_INCIDENT_MS;
  const accounts = hostsInvolved(explanation).map((node) => {
    const rows = journals.find((journal) => journal.node === node)?.rows ?? [];
    const account = accountOf(node, rows, sinceMs);
    if (account.cause?.kind === "host-went-down") return account;
    const near = rows.filter(({ wallMs }) => wallMs <= untilMs);
    return accountOf(node, near, sinceMs);
  });
  const { sentence, cause } = withoutGuesses(explanation, accounts);
  const relevant = cause?.sure === undefined ? [] : accounts.filter((account) => account.sentence !== null);
  return [sentence, ...relevant.map(accountText)].join(" ");
}
