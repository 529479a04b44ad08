/**
 * Each host has a journal of its own, and what happened to one may have gone unnoticed by all others. Here is found out whose
 * journal tells a story best.
 */
import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { choose } from "./choose.ts";
import { headlineOf, INCIDENT_FROM, severitiesOf, incidents, TOLD_FROM } from "./headlines.ts";
import { vmIncident } from "./machine-story.ts";
import type { Journal, Telling } from "./journal.ts";
import { isFirstOfBoot, roleAfter, INCIDENT_US } from "./rows.ts";
import type { WhyTarget } from "./target.ts";

interface View extends Journal {
  headline: JournalRow;
  severity: number;
}

const INCIDENT_MS = INCIDENT_US / 1000;
/** From here on it is about who leads or takes part, which all hosts notice. What is less is the affair of one host. */
const SHARED_FROM = 70;

/** The newest, or the nearest to the time asked for, of what these journals have of it. */
export function chooseTelling(own: Journal, others: readonly Journal[], target: WhyTarget): Telling | null {
  if (target.kind === "vm") return vmIncident([own, ...others], target.vm);
  if (target.kind === "last") return tellings(own, others, TOLD_FROM).at(-1) ?? null;
  const found = [own, ...others].flatMap((journal) => {
    const headline = choose(journal.rows, target);
    if (headline === null) return [];
    // That a host is back tells those more who have missed it.
    if (journal !== own && target.kind === "node" && isFirstOfBoot(journal.rows, headline)) return [];
    return [{ ...journal, headline, severity: severitiesOf(journal.rows).get(headline) ?? 0 }];
  });
  const worthTelling = found.filter(({ severity }) => severity >= TOLD_FROM);
  const views = worthTelling.length > 0 ? worthTelling : found;
  const distance = ({ headline }: View) => {
    if (target.kind === "time") return Math.abs(headline.wallMs - target.atMs);
    // A term begins once; who comes back later learns of it anew.
    return target.kind === "term" ? headline.wallMs : -headline.wallMs;
  };
  const [next] = views.toSorted((left, right) => distance(left) - distance(right));
  if (next === undefined) return null;
  return tellingOf(views.filter((view) => view === next || isSameIncident(view, next)));
}

/**
 * All that happened, oldest first. Of this host's journal what matters at least so much; of others only what people would call an
 * incident, and not that they are back: who has missed them says more, and they are asked for their side of that.
 */
export function tellings(own: Journal, others: readonly Journal[], least: number): Telling[] {
  const views = [
    ...viewsIn(own).filter(({ severity }) => severity >= least),
    ...others
      .flatMap(viewsIn)
      .filter(({ rows, headline, severity }) => severity >= INCIDENT_FROM && !isFirstOfBoot(rows, headline)),
  ].toSorted((left, right) => left.headline.wallMs - right.headline.wallMs);
  const groups: View[][] = [];
  for (const view of views) {
    const last = groups.at(-1);
    const isSame = last?.every((other) => other.node !== view.node && isSameIncident(other, view));
    if (last !== undefined && isSame === true) last.push(view);
    else groups.push([view]);
  }
  return groups.flatMap((group) => tellingOf(group.toSorted(byNearness(own.node))) ?? []);
}

function isSameIncident(left: View, right: View): boolean {
  const isShared = Math.max(left.severity, right.severity) >= SHARED_FROM;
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

/** Of several hosts' views of the same the one that matters most; of equals the first. */
function tellingOf(views: readonly View[]): Telling | null {
  const [teller] = views.toSorted((left, right) => right.severity - left.severity);
  if (teller === undefined) return null;
  const heir = views.find(({ node, headline }) => node !== teller.node && roleAfter(headline) === "master");
  return { node: teller.node, rows: teller.rows, headline: teller.headline, heir: heir?.node ?? null };
}
