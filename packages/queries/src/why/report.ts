/** Explains a chosen incident. `quorate why` and `quorate incident` both say what this returns. */
import type { JournalRow } from "@quorate/journal-file";
import { blackoutText, isSimultaneous, vmNames } from "../incidents/blackout-text.ts";
import type { Blackout } from "../incidents/blackouts.ts";
import { type Incident, restartsIn } from "../incidents/incidents.ts";
import { isElection, vmOf } from "../incidents/rows.ts";
import { accountsOf, beganMs, hostsInvolved, type PeerJournal, withoutGuesses } from "./accounts.ts";
import { type Explanation, explain } from "./explain.ts";
import type { IncidentView } from "./journal.ts";
import { outagesIn, outagesSince, outageText } from "./outages.ts";
import { capitalised, clock, withoutMillis } from "./phrases.ts";
import type { Extent, HostExplanation, Outage, Summary } from "./schema.ts";
import { type Dating, summaryOf, timeText } from "./summary.ts";

export interface Report {
  explanation: Explanation;
  /** What the hosts that the cause is about say themselves. */
  accounts: HostExplanation[];
  away: Outage[];
  summary: Summary;
  extent: Extent;
}

export function reportOf(view: IncidentView, logs: readonly PeerJournal[], dating: Dating): Report {
  const { incident, vm } = view;
  if (incident?.blackout != null) return blackoutReport(view, incident, incident.blackout, dating);
  const own = explain(view.rows, view.headline);
  const explained = { ...own, since: view.since ?? own.since };
  const involved = new Set([
    ...hostsInvolved(explained),
    ...(view.newMaster === null ? [] : [view.newMaster]),
  ]);
  const accounts = accountsOf(
    [...involved].flatMap((node) => logs.find((each) => each.node === node) ?? []),
    beganMs(explained),
  );
  const explanation = withoutGuesses(explained, accounts);
  const journals = logs.map(({ rows }) => rows);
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
