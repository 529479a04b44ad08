/** Finds the incident that an administrator asks about, which is not always the newest entry in a journal. */
import { assertNever, type NodeId, type ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { peerOf, isSignificant } from "../incidents/rows.ts";
import { causeOf } from "./causes.ts";
import { INCIDENT_FROM, isShortStall, REPORTED_FROM } from "./headlines.ts";
import { bestOf, type RatedView, Views } from "./incident-views.ts";
import type { History, IncidentView } from "./journal.ts";
import { isFirstOfBoot, roleAfter, uncleanBootOf } from "./rows.ts";
import type { WhyTarget } from "./target.ts";
import { viewOfVm } from "./vm-view.ts";

/** A query for a time finds the nearest incident within this distance. */
export const NEAR_MS = 10 * 60_000;
/** A minor event does not displace a serious incident that happened up to this long before it. */
const RECENT_MS = 24 * 3_600_000;
/** A VM's failure does not displace a serious incident up to this long before it, which may have caused it. */
export const VM_RECENT_MS = 600_000;

/** If one of these is the most severe row of an incident, Quorate recovered without a failover. */
const MINOR: readonly ReasonCode[] = [
  "process_exit",
  "process_ended",
  "supervisor_restarted",
  "PROCESS_STARVED",
  "BUS_AWAY",
  "link-lossy",
];

export interface Choice {
  view: IncidentView;
  /** A minor event after the incident, or null if there was none. */
  later: IncidentView | null;
}

/** Returns null if the journals contain nothing about the target. */
export function choose(history: History, target: WhyTarget): Choice | null {
  const views = new Views(history);
  const only = (view: IncidentView | null) => (view === null ? null : { view, later: null });
  switch (target.kind) {
    case "last":
      return newestOf(views.all(REPORTED_FROM), views, history);
    case "node":
      return newestOf(aboutNode(views, history, target.node), views, history);
    case "term":
      return only(aboutTerm(views, history, target.term));
    case "time":
      return only(aboutTime(views, history, target.atMs));
    case "vm":
      return only(viewOfVm(views, history, target.vm));
    default:
      return assertNever(target);
  }
}

/** `candidates` are oldest first. */
function newestOf(candidates: readonly RatedView[], views: Views, history: History): Choice | null {
  const newest = candidates.at(-1);
  if (newest === undefined) return null;
  const serious = seriousBefore(newest, candidates);
  const view = serious ?? newest;
  return { view: lossBefore(view, views, history) ?? view, later: serious === null ? null : newest };
}

function isMinor({ headline }: RatedView): boolean {
  return MINOR.includes(headline.code) || isShortStall(headline);
}

function seriousBefore(newest: RatedView, candidates: readonly RatedView[]): RatedView | null {
  const isOfVm = newest.vm !== undefined;
  if (!isOfVm && !isMinor(newest)) return null;
  const view = candidates.findLast((each) => !isMinor(each) && !(isOfVm && each.vm !== undefined));
  if (view === undefined) return null;
  const { rows, headline, severity, incident } = view;
  const isStart = incident?.blackout == null && causeOf(rows, headline)?.kind === "started";
  const isRecent = newest.headline.wallMs - headline.wallMs < (isOfVm ? VM_RECENT_MS : RECENT_MS);
  return severity >= INCIDENT_FROM && !isStart && isRecent ? view : null;
}

/** A host's start after a power cut or a kill is the end of an incident. The other hosts recorded what that did. */
export function lossBefore(view: IncidentView, views: Views, history: History): IncidentView | null {
  const { rows, headline, incident } = view;
  if (incident?.returnsFrom == null || roleAfter(headline) === "master") return null;
  const isUnclean =
    uncleanBootOf(rows, headline) !== undefined ||
    incident.rows.some(({ code }) => code === "node_start_after_kill");
  const loss = isUnclean ? history.incidentOf(incident.returnsFrom) : null;
  return loss === null ? null : views.of(loss, loss.rows, () => true);
}

function isAboutNode(row: JournalRow, node: NodeId): boolean {
  if (row.event === "quorum.master_changed") return row.new === node || row.old === node;
  const peer = peerOf(row);
  return row.node === node ? peer === null || roleAfter(row) !== null : peer === node;
}

/** Returns the incidents that affected the node, oldest first, or else the last that was recorded about it. */
function aboutNode(views: Views, { journals, incidents }: History, node: NodeId): RatedView[] {
  // A host's own record of its return explains less than the journals of the hosts that lost it.
  const counts = (view: RatedView) =>
    view.node === journals[0]?.node || !isFirstOfBoot(view.rows, view.headline);
  const found = incidents.flatMap((incident) => {
    const rows = incident.rows.filter((row) => isAboutNode(row, node));
    const isAffected = incident.blackout === null ? rows.length > 0 : incident.hosts.includes(node);
    return incident.kind === "vm" || !isAffected ? [] : (views.of(incident, rows, counts) ?? []);
  });
  const plain = () =>
    journals.flatMap(
      ({ rows }) => rows.findLast((row) => row.weight !== "detail" && isAboutNode(row, node)) ?? [],
    );
  return (found.length > 0 ? found : plain().map((row) => views.at(row))).sort(
    (left, right) => left.headline.wallMs - right.headline.wallMs,
  );
}

/** Explains the row in which a master won the term, or else the most severe row about the term. */
function aboutTerm(views: Views, { journals }: History, term: number): IncidentView | null {
  const found = journals.flatMap(({ rows }) => {
    const of = rows.filter((row) => row.facts["term"] === term);
    const won = of.find(
      (row) =>
        roleAfter(row) === "master" || (row.event === "quorum.master_changed" && typeof row.new === "number"),
    );
    const row =
      won ??
      of.toSorted((left, right) => views.severityOf(left) - views.severityOf(right)).at(-1) ??
      rows.find((each) => each.term === term && views.severityOf(each) >= REPORTED_FROM);
    return row === undefined ? [] : views.at(row);
  });
  const important = found.filter(({ severity }) => severity >= REPORTED_FROM);
  // A node that returns later records the same term again.
  const [first] = (important.length > 0 ? important : found).toSorted(
    (left, right) => left.headline.wallMs - right.headline.wallMs,
  );
  if (first?.incident == null) return first ?? null;
  if (first.incident.blackout !== null) return views.ofBlackout(first.incident);
  return bestOf(found.filter(({ incident }) => incident === first.incident));
}

function aboutTime(views: Views, { journals, incidents }: History, atMs: number): IncidentView | null {
  const distance = ({ wallMs }: JournalRow) => Math.abs(wallMs - atMs);
  const nearest = (rows: readonly JournalRow[]) =>
    rows.filter((row) => distance(row) <= NEAR_MS).sort((left, right) => distance(left) - distance(right))[0];
  // Nothing is recorded during a blackout, however long it lasts.
  const dark = incidents.find(
    ({ blackout, beganMs }) =>
      blackout !== null &&
      atMs >= (beganMs ?? blackout.lastUpMs ?? blackout.backMs) &&
      atMs <= blackout.backMs,
  );
  if (dark !== undefined) return views.ofBlackout(dark);
  const notable = journals.flatMap(({ rows }) => rows.filter(isSignificant));
  const row = nearest(notable.filter((each) => views.severityOf(each) >= REPORTED_FROM)) ?? nearest(notable);
  if (row === undefined) return null;
  const view = views.at(row);
  if (view.incident === null) return view;
  const ofVm = views.ofFailedVms(view.incident).find(({ vm }) => vm?.name === row.facts["vm"]);
  return ofVm ?? views.of(view.incident, view.incident.rows, () => true) ?? view;
}
