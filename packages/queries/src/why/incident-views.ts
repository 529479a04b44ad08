/**
 * Selects the journal that best explains an incident. Each host has its own journal, and what happened to one host may
 * have gone unnoticed by all others.
 */
import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { chooseHeadline } from "./choose.ts";
import { headlineOf, INCIDENT_FROM, severitiesOf, incidents, REPORTED_FROM } from "./headlines.ts";
import { vmIncident } from "./vm-incident.ts";
import type { Journal, IncidentView } from "./journal.ts";
import { failedGuestOf, isFirstOfBoot, roleAfter, INCIDENT_US } from "./rows.ts";
import type { WhyTarget } from "./target.ts";

interface View extends Journal {
  headline: JournalRow;
  severity: number;
}

const INCIDENT_MS = INCIDENT_US / 1000;
/**
 * From this severity on, an incident concerns mastership or membership, which all hosts notice. Below it, it is local
 * to one host.
 */
const SHARED_FROM = 70;

/** Selects the incident that matches the target: the newest one, or the nearest to the requested time. */
export function chooseIncidentView(
  own: Journal,
  others: readonly Journal[],
  target: WhyTarget,
): IncidentView | null {
  if (target.kind === "vm") return vmIncident([own, ...others], target.vm);
  if (target.kind === "last") return incidentViews(own, others, REPORTED_FROM).at(-1) ?? null;
  const found = [own, ...others].flatMap((journal) => {
    const headline = chooseHeadline(journal.rows, target);
    if (headline === null) return [];
    // A host's own record of its return explains less than the journals of the hosts that lost it.
    if (journal !== own && target.kind === "node" && isFirstOfBoot(journal.rows, headline)) return [];
    return [{ ...journal, headline, severity: severitiesOf(journal.rows).get(headline) ?? 0 }];
  });
  const important = found.filter(({ severity }) => severity >= REPORTED_FROM);
  const views = important.length > 0 ? important : found;
  const distance = ({ headline }: View) => {
    if (target.kind === "time") return Math.abs(headline.wallMs - target.atMs);
    // The earliest row about a term is preferred, because a node that returns later records the same term again.
    return target.kind === "term" ? headline.wallMs : -headline.wallMs;
  };
  const [next] = views.toSorted((left, right) => distance(left) - distance(right));
  if (next === undefined) return null;
  return bestView(views.filter((view) => view === next || isSameIncident(view, next)));
}

/**
 * Returns all incidents, oldest first. This host's journal contributes those with a severity of at least `least`. Other
 * journals contribute only serious incidents, and not their own startup: the hosts that lost them explain that better,
 * and their account is added separately.
 */
export function incidentViews(own: Journal, others: readonly Journal[], least: number): IncidentView[] {
  const views = [
    ...viewsIn(own).filter(({ severity }) => severity >= least),
    ...others
      .flatMap(viewsIn)
      .filter(({ rows, headline, severity }) => severity >= INCIDENT_FROM && !isFirstOfBoot(rows, headline)),
  ].toSorted((left, right) => left.headline.wallMs - right.headline.wallMs);
  const groups: View[][] = [];
  // A guest's failure may lie between two hosts' views of another incident.
  const newest = new Map<string | null, View[]>();
  for (const view of views) {
    const guest = failedGuestOf(view.headline);
    const last = newest.get(guest);
    const isSame = last?.every((other) => other.node !== view.node && isSameIncident(other, view));
    if (last !== undefined && isSame === true) last.push(view);
    else {
      const begun = [view];
      groups.push(begun);
      newest.set(guest, begun);
    }
  }
  return groups.flatMap((group) => bestView(group.toSorted(byNearness(own.node))) ?? []);
}

function isSameIncident(left: View, right: View): boolean {
  const guest = failedGuestOf(left.headline);
  if (guest !== failedGuestOf(right.headline)) return false;
  // A guest's host records its failure, and the master its restart.
  const isShared = guest !== null || Math.max(left.severity, right.severity) >= SHARED_FROM;
  return isShared && Math.abs(left.headline.wallMs - right.headline.wallMs) < INCIDENT_MS;
}

function viewsIn(journal: Journal): View[] {
  const severities = severitiesOf(journal.rows);
  return incidents(journal.rows, severities).flatMap((incident) => {
    const headline = headlineOf(incident, severities);
    return headline === null ? [] : [{ ...journal, headline, severity: severities.get(headline) ?? 0 }];
  });
}

function byNearness(own: NodeId): (left: View, right: View) => number {
  return (left, right) => Number(right.node === own) - Number(left.node === own);
}

/** Picks the most severe of several hosts' views of one incident. On a tie the first one wins. */
function bestView(views: readonly View[]): IncidentView | null {
  const [best] = views.toSorted((left, right) => right.severity - left.severity);
  if (best === undefined) return null;
  const newMaster = views.find(
    ({ node, headline }) => node !== best.node && roleAfter(headline) === "master",
  );
  return { node: best.node, rows: best.rows, headline: best.headline, newMaster: newMaster?.node ?? null };
}
