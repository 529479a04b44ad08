/** Explains a chosen incident. `quorate why` and `quorate incident` both say what this returns. */
import { issuerNote, nodesText } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { blackoutText, isSimultaneous, vmNames } from "../incidents/blackout-text.ts";
import type { Blackout } from "../incidents/blackouts.ts";
import { type Incident, restartsIn } from "../incidents/incidents.ts";
import { isElection, isPeerState, isStart, peerOf, vmOf } from "../incidents/rows.ts";
import { isFailedPowerOff } from "../incidents/shutdown.ts";
import { accountsOf, beganMs, hostsInvolved, type PeerJournal, withoutGuesses } from "./accounts.ts";
import { causeOf } from "./causes.ts";
import { withCommonOutage } from "./common-outage.ts";
import { type Explanation, explain } from "./explain.ts";
import type { IncidentView } from "./journal.ts";
import { outagesIn, outagesSince, outageText } from "./outages.ts";
import { capitalised, clock, day, dayAndTime, nodeNamed, withoutMillis } from "./phrases.ts";
import type { Extent, HostExplanation, Outage, Summary } from "./schema.ts";
import { type Dating, summaryOf, timeText } from "./summary.ts";

export interface Report {
  explanation: Explanation;
  /** The explanations from the journals of the hosts that the cause names. */
  accounts: HostExplanation[];
  away: Outage[];
  summary: Summary;
  extent: Extent;
}

export function reportOf(view: IncidentView, logs: readonly PeerJournal[], dating: Dating): Report {
  const { incident, vm } = view;
  if (incident?.blackout != null) return blackoutReport(view, incident, incident.blackout, dating);
  if (incident?.kind === "shutdown" && view.headline === incident.first)
    return shutdownReport(view, incident, logs, dating);
  const journals = logs.map(({ rows }) => rows);
  const known = logs.filter(({ problem }) => problem === null).map(({ rows }) => rows);
  const cause = withCommonOutage(causeOf(view.rows, view.headline), view.rows, known);
  const own = explain(view.rows, view.headline, cause);
  const explained = { ...own, since: view.since ?? own.since };
  const involved = new Set([
    ...hostsInvolved(explained),
    ...(view.newMaster === null || cause?.isCommon === true ? [] : [view.newMaster]),
  ]);
  const accounts = accountsOf(
    [...involved].flatMap((node) => logs.find((each) => each.node === node) ?? []),
    beganMs(explained),
  );
  const explanation = withoutGuesses(explained, accounts);
  const away = outagesIn(explanation, journals);
  const summary = summaryOf({ explanation, accounts, away, vm, journals }, dating);
  return { explanation, accounts, away, summary, extent: extentOf(view) };
}

function extentOf({ incident, headline }: IncidentView): Extent {
  if (incident === null)
    return { hosts: [], vms: [], beganAtMs: headline.wallMs, endedAtMs: headline.wallMs };
  return {
    hosts: incident.hosts,
    vms: incident.vms,
    beganAtMs: incident.beganMs,
    endedAtMs: incident.endedMs,
  };
}

/** No single journal explains a blackout, so nothing is asked of one. */
function blackoutReport(view: IncidentView, incident: Incident, blackout: Blackout, dating: Dating): Report {
  const { rows, headline, vm } = view;
  const phrase = blackoutText(blackout);
  const event = isElection(headline)
    ? `node ${headline.node} became master`
    : `node ${headline.node} was up again`;
  const isReport = (row: JournalRow) => row.code === "HOST_WENT_DOWN" && row.bootId === headline.bootId;
  const since = view.since ?? restartsText(incident);
  // Without one known time for all hosts, any figure would be a guess.
  const lostMs = blackout.isTimed && isSimultaneous(blackout) ? blackout.lastUpMs : null;
  const back = incident.rows.filter((row) => row.wallMs >= blackout.backMs);
  const away = lostMs === null ? [] : outagesSince(lostMs, back);
  const shown = vm === undefined ? away : away.filter(({ name }) => name === vm.name);
  const effect = [`${timeText(headline.wallMs, dating)}${event}.`, since, outageText(shown)];
  return {
    explanation: {
      ...explain(rows, headline),
      sentence: `Blackout: ${phrase}. At ${clock(headline.wallMs)} ${event}. ${since}`.trim(),
      event,
      isRootCause: false,
      cause: { kind: "blackout", phrase, rows: rows.filter(isReport) },
      since,
    },
    accounts: [],
    away,
    summary: {
      cause: `Blackout: ${phrase}.`,
      effect: capitalised(withoutMillis(effect.filter((part) => part !== "").join(" "))),
      now: null,
    },
    extent: extentOf(view),
  };
}

/** The handovers between hosts that are all being stopped are left out: only the return ends the downtime. */
function shutdownReport(
  view: IncidentView,
  incident: Incident,
  logs: readonly PeerJournal[],
  dating: Dating,
): Report {
  const { first: order, rows } = incident;
  const start = rows.find(isStart);
  const phrase = `the cluster was ${start === undefined ? "told to " : ""}shut down${issuerNote(order.facts)}`;
  const back = start === undefined ? [] : rows.slice(rows.indexOf(start));
  const election = back.find(isElection);
  const at = ({ wallMs }: JournalRow) =>
    day(wallMs) === day(order.wallMs) ? clock(wallMs) : dayAndTime(wallMs);
  const absent = absentHosts(back, logs);
  const since = [
    ...rows.filter(isFailedPowerOff).map(({ message, node }) => nodeNamed(message, node)),
    start === undefined ? "" : `Node ${start.node} was up again at ${at(start)}.`,
    election === undefined ? "" : `Node ${election.node} became master at ${at(election)}.`,
    absent.length === 0
      ? ""
      : `N${nodesText(absent).slice(1)} ${absent.length === 1 ? "is" : "are"} not back yet, or cannot be reached.`,
    view.since ?? (election === undefined ? "" : restartsText(incident)),
  ]
    .filter((part) => part !== "")
    .join(" ");
  const gate = rows
    .slice(0, rows.length - back.length)
    .findLast(({ event }) => event === "failover.gate_shut" || event === "failover.gate_opened");
  // A host whose journal is missing may have served for longer. The VMs went off earlier, each at its own time.
  const isTimed =
    gate?.event === "failover.gate_shut" &&
    absent.length === 0 &&
    logs.every(({ problem }) => problem === null);
  const away = isTimed ? outagesSince(gate.wallMs, back).filter(({ what }) => what !== "vm") : [];
  const effect = `${since} ${view.vm === undefined ? outageText(away) : ""}`.trim();
  return {
    explanation: {
      ...explain(view.rows, order),
      sentence: `At ${clock(order.wallMs)} ${phrase}.`,
      event: phrase,
      isRootCause: true,
      cause: { kind: "shutdown", phrase, rows: [order] },
      since,
    },
    accounts: [],
    away,
    summary: {
      cause: capitalised(withoutMillis(`${timeText(order.wallMs, dating)}${phrase}.`)),
      effect: withoutMillis(effect) || "The VMs are shut down first, and then the hosts.",
      now: null,
    },
    extent: extentOf(view),
  };
}

/** The hosts that were missed in these rows, and that nobody has heard since. */
function absentHosts(back: readonly JournalRow[], logs: readonly PeerJournal[]): number[] {
  const fromMs = back[0]?.wallMs ?? 0;
  const heard = new Set(
    logs
      .flatMap(({ rows }) => rows.filter(({ wallMs }) => wallMs >= fromMs))
      .map((row) => (isPeerState(row) && row.new === "joined" ? peerOf(row) : row.node)),
  );
  const missed = back.flatMap((row) => (row.code === "never-heard" ? (peerOf(row) ?? []) : []));
  return [...new Set(missed)].filter((node) => !heard.has(node)).sort((left, right) => left - right);
}

function restartsText(incident: Incident): string {
  const { restarted, waiting } = restartsIn(incident);
  const last = incident.rows.findLast((row) => row.code === "VM_STARTED" && vmOf(row) !== null);
  const isOne = restarted.length === 1;
  const when = last === undefined ? "" : `${isOne ? "" : ", the last"} at ${clock(last.wallMs)}`;
  return [
    ...(restarted.length === 0 ? [] : [`${vmNames(restarted)} ${isOne ? "was" : "were"} restarted${when}.`]),
    ...(waiting.length === 0 ? [] : [`No restart of ${vmNames(waiting)} is recorded yet.`]),
  ].join(" ");
}
