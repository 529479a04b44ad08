/** Follows one VM through its latest incident, which is spread over the journals of its hosts and the master. */
import type { ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { matchName } from "../configuration-file.ts";
import {
  isConsequence,
  isHostLoss,
  isRecovery,
  isStart,
  textFact,
  isSignificant,
} from "../incidents/rows.ts";
import type { Views } from "./incident-views.ts";
import type { History, IncidentView, Journal } from "./journal.ts";
import { vmsOf } from "./rows.ts";
import { sequelOf } from "./vm-sequel.ts";

/** Codes about a host's storages. They concern a VM while it runs on that host and uses that storage. */
const STORAGE_CODES: readonly ReasonCode[] = ["STORAGE_GONE", "STORAGE_BACK"];

/** Returns the VM's latest incident, with its first cause as the headline. Returns null if no journal mentions the VM. */
export function viewOfVm(views: Views, history: History, wanted: string): IncidentView | null {
  const { journals, incidentOf } = history;
  const name = matchName(
    journals.flatMap(({ rows }) => rows.flatMap(vmsOf)),
    wanted,
  );
  if (name === undefined) return null;
  const all = withoutReboots(rowsAboutVm(journals, name)).filter(
    (_, index, rows) => !isNewMasterWait(rows, index),
  );
  const notable = all.filter(isSignificant);
  const about = notable.length > 0 ? notable : all;
  // After a blackout a VM may be started without anything else being recorded about it.
  const latest = about.findLast((row) => !isConsequence(row) || incidentOf(row)?.blackout != null);
  const incident = latest === undefined ? null : incidentOf(latest);
  const rows = about.slice(
    Math.max(
      0,
      about.findIndex((row) => incidentOf(row) === incident),
    ),
  );
  const causes = rows.filter((row) => !isConsequence(row) && incidentOf(row) === incident);
  // If a move failed, the failure is the headline, not the move.
  const first = causes.find(({ code }) => code !== "VM_MOVING") ?? causes[0] ?? rows[0];
  // Of a lost host, the wait explains most: why the VM was down for so long, or why it kept its memory.
  const isHostLost = first !== undefined && (isHostLoss(first) || first.code === "VM_WAITS_FOR_ANSWER");
  const withCode = (wanted: ReasonCode) => causes.find(({ code }) => code === wanted);
  const cutOff = first?.code === "VM_RUNS_ON" ? withCode("VM_LEASE_LAPSED") : undefined;
  const headline = (isHostLost ? (withCode("VM_WAITS_FOR_HOST") ?? cutOff) : first) ?? first;
  if (headline === undefined) return null;
  if (incident?.blackout != null) return { ...views.ofBlackout(incident), ...sequelOf(name, headline, rows) };
  if (incident?.kind === "shutdown") {
    // Waits that the last masters recorded during the shutdown did not delay the VM, so they are left out.
    const backMs = incident.rows.find(isStart)?.wallMs ?? Number.POSITIVE_INFINITY;
    const later = rows.filter(({ wallMs }) => wallMs >= backMs);
    return { ...views.at(incident.first), ...sequelOf(name, incident.first, later) };
  }
  return { ...views.at(headline), ...sequelOf(name, headline, rows.slice(rows.indexOf(headline) + 1)) };
}

/** Returns the rows of all journals that concern the VM, oldest first. */
function rowsAboutVm(journals: readonly Journal[], name: string): JournalRow[] {
  const all = journals
    .flatMap(({ rows }) => rows)
    .filter((row) => vmsOf(row).includes(name) || STORAGE_CODES.includes(row.code))
    // The master's internal state is neither a cause nor an outcome.
    .filter(({ code }) => code !== "VM_STATE_CHANGED")
    .sort((left, right) => left.wallMs - right.wallMs);
  let host: number | null = null;
  let storages: string[] = [];
  return all.filter((row) => {
    if (STORAGE_CODES.includes(row.code))
      return row.node === host && storages.includes(textFact(row, "storage") ?? "");
    if (row.code === "VM_REACHABLE") {
      host = row.node;
      storages = textFact(row, "storages")?.split(" ") ?? storages;
    }
    return true;
  });
}

/** A healthy guest's own reboot must not pass for the end of an earlier incident. */
function withoutReboots(about: readonly JournalRow[]): JournalRow[] {
  let isReboot = false;
  return about.filter(({ code }, index) => {
    if (code === "VM_BOOTING") isReboot = about.slice(Math.max(0, index - 1), index).some(isRecovery);
    else if (code !== "VM_READY") isReboot = false;
    return !isReboot;
  });
}

/**
 * Returns true for the brief wait in which every new master learns where each VM runs. That wait is only reported while
 * it lasts, or when nothing else explains the start that follows.
 */
function isNewMasterWait(about: readonly JournalRow[], index: number): boolean {
  if (about[index]?.code !== "VM_WAITS_FOR_ANSWER") return false;
  const later = about
    .slice(index)
    .map(({ code }) => code)
    .filter((code) => code !== "VM_WAITS_FOR_ANSWER");
  return later.length > 0 && later.find((code) => code !== "VM_RECOGNISED") !== "VM_PLACED";
}
