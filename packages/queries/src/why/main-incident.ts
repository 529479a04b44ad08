/** Finds the incident that an administrator asks about, which is not always the newest entry in a journal. */
import type { ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { causeOf } from "./causes.ts";
import { chooseHeadline } from "./choose.ts";
import { INCIDENT_FROM, isShortStall, severitiesOf } from "./headlines.ts";
import { chooseIncidentView } from "./incident-views.ts";
import type { IncidentView, Journal } from "./journal.ts";
import { removalBehind } from "./outages.ts";
import { failedGuestOf, isSameBoot, roleAfter, uncleanBootOf } from "./rows.ts";
import type { WhyTarget } from "./target.ts";
import { withGuestOutcome } from "./vm-incident.ts";

/** If one of these is the most severe row of an incident, Quorate recovered without a failover. */
const MINOR: readonly ReasonCode[] = [
  "process_exit",
  "process_ended",
  "supervisor_restarted",
  "PROCESS_STARVED",
  "BUS_AWAY",
  "link-lossy",
];

/** A minor event does not displace a serious incident that happened up to this long before it. */
const RECENT_MS = 24 * 3_600_000;
/** A guest's failure does not displace a serious incident up to this long before it, which may have caused it. */
const GUEST_RECENT_MS = 600_000;

export interface MainIncident {
  view: IncidentView;
  /** A minor event after the incident, or null if there was none. */
  later: IncidentView | null;
}

export function mainIncident(
  own: Journal,
  others: readonly Journal[],
  target: WhyTarget,
): MainIncident | null {
  const newest = chooseIncidentView(own, others, target);
  if (newest === null) return null;
  if (target.kind === "vm") return { view: newest, later: null };
  const journals = [own, ...others];
  if (!isOpenEnded(target)) return { view: withGuestOutcome(newest, journals), later: null };
  const serious = seriousBefore(newest, own, others, target);
  const view = withGuestOutcome(serious ?? newest, journals);
  return { view: lossBefore(view, own, others) ?? view, later: serious === null ? null : newest };
}

/** Returns when the main incident began according to one journal, so that the others can be read from then on. */
export function mainIncidentFromMs(rows: readonly JournalRow[], target: WhyTarget): number | null {
  if (!isOpenEnded(target)) return chooseHeadline(rows, target)?.wallMs ?? null;
  const headline = chooseHeadline(withoutMinor(rows), target) ?? chooseHeadline(rows, target);
  if (headline === null) return null;
  if (failedGuestOf(headline) !== null) return headline.wallMs - GUEST_RECENT_MS;
  if (uncleanBootOf(rows, headline) === undefined) return headline.wallMs;
  const earlier = rows.slice(0, rows.indexOf(headline)).filter((row) => !isSameBoot(row, headline));
  // A host that was cut off before it went down was removed when it lost its role.
  const lastRole = earlier.findLast((row) => roleAfter(row) !== null);
  const last = lastRole !== undefined && roleAfter(lastRole) === "suspended" ? lastRole : earlier.at(-1);
  return (last ?? headline).wallMs;
}

function isOpenEnded({ kind }: WhyTarget): boolean {
  return kind === "last" || kind === "node";
}

function isMinor(row: JournalRow): boolean {
  return MINOR.includes(row.code) || isShortStall(row);
}

function withoutMinor(rows: readonly JournalRow[]): JournalRow[] {
  return rows.filter((row) => !isMinor(row));
}

function seriousBefore(
  minor: IncidentView,
  own: Journal,
  others: readonly Journal[],
  target: WhyTarget,
): IncidentView | null {
  const isOfGuest = failedGuestOf(minor.headline) !== null;
  if (!isOfGuest && !isMinor(minor.headline)) return null;
  const filtered = ({ node, rows }: Journal) => ({
    node,
    rows: withoutMinor(rows).filter((row) => !isOfGuest || failedGuestOf(row) === null),
  });
  const view = chooseIncidentView(filtered(own), others.map(filtered), target);
  if (view === null) return null;
  const { headline } = view;
  // The rows that were left out may be the incident's cause.
  const rows = [own, ...others].find(({ node }) => node === view.node)?.rows ?? view.rows;
  const isSerious =
    (severitiesOf(rows).get(headline) ?? 0) >= INCIDENT_FROM && causeOf(rows, headline)?.kind !== "started";
  const isRecent = minor.headline.wallMs - headline.wallMs < (isOfGuest ? GUEST_RECENT_MS : RECENT_MS);
  return isSerious && isRecent ? { ...view, rows } : null;
}

/** A host's boot after a power cut is the end of an incident. The other hosts recorded what the power cut did. */
function lossBefore(view: IncidentView, own: Journal, others: readonly Journal[]): IncidentView | null {
  const { rows, headline } = view;
  if (uncleanBootOf(rows, headline) === undefined || roleAfter(headline) === "master") return null;
  const removal = removalBehind(
    headline,
    [own, ...others].map((journal) => journal.rows),
  );
  return removal === undefined
    ? null
    : chooseIncidentView(own, others, { kind: "time", atMs: removal.wallMs });
}
