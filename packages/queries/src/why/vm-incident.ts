/**
 * Reconstructs a VM's latest incident, which is spread over the journals of its old host, the master and its new host.
 */
import type { ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { matchName } from "../configuration-file.ts";
import { eventText } from "./event-text.ts";
import { clock, duration, nodeNamed } from "./phrases.ts";
import { failedGuestOf, vmsOf, peerOf, removalsWithoutJournal, textFact } from "./rows.ts";
import type { Journal, IncidentView } from "./journal.ts";

/** Codes that are always the effect of something else, such as a placement, a start or opening gates. */
const CONSEQUENCES: readonly ReasonCode[] = [
  "VM_PLACED",
  "VM_STORAGE_FENCED",
  "VM_STARTED",
  "VM_REACHABLE",
  "VM_BOOTING",
  "VM_READY",
  "VM_START_QUEUED",
  "VM_RECOGNISED",
  "VM_MOVED",
  "VM_MOVE_WAITS",
  "VM_WAITS_FOR_BACKUP",
  "VM_CLOCK_SET",
  "VM_CLOCK_BEHIND",
  "VM_MOVE_TAKEN_OVER",
  "VM_ORDER_REFUSED",
  "STORAGE_BACK",
  "COPY_RESYNCING",
  "DISKS_REPLICATED",
];
/** Codes about a host's storages. They concern a VM while it runs on that host and uses that storage. */
const STORAGE_CODES: readonly ReasonCode[] = ["STORAGE_GONE", "STORAGE_BACK"];
/** Codes that can mark the end of a problem. */
const RECOVERY_CODES: readonly ReasonCode[] = [
  "VM_REACHABLE",
  "VM_READY",
  "VM_PAUSED",
  "STORAGE_BACK",
  "DISKS_REPLICATED",
];

const HOST_LOST: readonly ReasonCode[] = ["VM_LEASE_LAPSED", "VM_WAITS_FOR_ANSWER", "VM_OWNER_NOT_FENCED"];
/** A guest's failure causes none of these. */
const OTHER_INCIDENT: readonly ReasonCode[] = [...HOST_LOST, "VM_WAITS_FOR_HOST", "VM_MOVING"];

/** The service that acts on a removal may record that before the one that decided it. */
const NOTICED_EARLY_MS = 1000;

interface SourcedRow extends Journal {
  row: JournalRow;
}

/**
 * Returns the VM's latest incident, with its first cause as the headline. Returns null if no journal mentions the VM.
 */
export function vmIncident(journals: readonly Journal[], wanted: string): IncidentView | null {
  const name = matchName(
    journals.flatMap(({ rows }) => rows.flatMap(vmsOf)),
    wanted,
  );
  if (name === undefined) return null;
  const about = withoutReboots(rowsAboutVm(journals, name)).filter(
    (_, index, all) => !isNewMasterWait(all, index),
  );
  const notable = about.filter(({ row }) => row.weight !== "detail");
  const incident = sinceLastLoss(lastIncident(notable.length > 0 ? notable : about), journals);
  const causes = incident.filter(({ row }) => !isConsequence(row));
  // If a move failed, the failure is the headline, not the move.
  const first = causes.find(({ row }) => row.code !== "VM_MOVING") ?? causes[0] ?? incident[0];
  // Of a lost host, the wait explains most: why the VM was down for so long, or why it kept its memory.
  const isHostLost = first !== undefined && HOST_LOST.includes(first.row.code);
  const entry = (isHostLost ? causes.find(({ row }) => row.code === "VM_WAITS_FOR_HOST") : first) ?? first;
  if (entry === undefined) return null;
  const later = incident.slice(incident.indexOf(entry) + 1).map(({ row }) => row);
  const { node, rows, row: headline } = entry;
  return { node, rows, headline, newMaster: null, ...sequelOf(name, headline, later) };
}

/** Adds what became of the VM if the incident is a guest's failure. Any other view is returned as it is. */
export function withGuestOutcome(view: IncidentView, journals: readonly Journal[]): IncidentView {
  const { headline } = view;
  const name = failedGuestOf(headline);
  if (name === null) return view;
  const about = withoutReboots(rowsAboutVm(journals, name)).map(({ row }) => row);
  const later = about.slice(about.indexOf(headline) + 1).filter(({ weight }) => weight !== "detail");
  // Without a probe, nothing records that a guest is back after a reset.
  const isOver = (index: number) => headline.code === "VM_GUEST_RESET" || isRecovery(later[index - 1]);
  const next = later.findIndex(
    (row, index) =>
      isDeliberate(row) ||
      failedGuestOf(row) !== null ||
      OTHER_INCIDENT.includes(row.code) ||
      (!isConsequence(row) && isOver(index)) ||
      (row.code === "VM_PLACED" && headline.code === "VM_GUEST_RESET"),
  );
  return { ...view, ...sequelOf(name, headline, next === -1 ? later : later.slice(0, next)) };
}

/** Describes how the incident went on after its headline. */
function sequelOf(
  name: string,
  headline: JournalRow,
  later: readonly JournalRow[],
): Pick<IncidentView, "since" | "vm"> {
  const ends = later.filter((row) => !isConsequence(row) || RECOVERY_CODES.includes(row.code));
  // When the VM was back matters more than when its second copy was.
  const ofVm = ends.findLast(({ code }) => code !== "DISKS_REPLICATED");
  const last = isRecovery(ofVm) ? ofVm : ends.at(-1);
  const outcome = last === undefined ? null : outcomeText(last, later, headline);
  const since = last === undefined ? "" : sinceText(name, last, outcome, headline);
  return { since, vm: { name, outcome } };
}

/** Returns the rows of all journals that concern the VM, oldest first. */
function rowsAboutVm(journals: readonly Journal[], name: string): SourcedRow[] {
  const all = journals
    .flatMap(({ node, rows }) => rows.map((row) => ({ node, rows, row })))
    .filter(({ row }) => vmsOf(row).includes(name) || STORAGE_CODES.includes(row.code))
    // The master's internal state is neither a cause nor an outcome.
    .filter(({ row }) => row.code !== "VM_STATE_CHANGED")
    .toSorted((left, right) => left.row.wallMs - right.row.wallMs);
  let host: number | null = null;
  let storages: string[] = [];
  return all.filter(({ node, row }) => {
    if (STORAGE_CODES.includes(row.code))
      return node === host && storages.includes(textFact(row, "storage") ?? "");
    if (row.code === "VM_REACHABLE") {
      host = node;
      storages = textFact(row, "storages")?.split(" ") ?? storages;
    }
    return true;
  });
}

/** A healthy guest's own reboot is no incident, and must not pass for the end of an earlier one. */
function withoutReboots(about: readonly SourcedRow[]): SourcedRow[] {
  let isReboot = false;
  return about.filter(({ row }, index) => {
    if (row.code === "VM_BOOTING") isReboot = isRecovery(about[index - 1]?.row);
    else if (row.code !== "VM_READY") isReboot = false;
    return !isReboot;
  });
}

/**
 * Returns true for the brief wait in which every new master learns where each VM runs. That wait is only reported while
 * it lasts, or when nothing else explains the start that follows.
 */
function isNewMasterWait(about: readonly SourcedRow[], index: number): boolean {
  if (about[index]?.row.code !== "VM_WAITS_FOR_ANSWER") return false;
  const later = about
    .slice(index)
    .map(({ row }) => row.code)
    .filter((code) => code !== "VM_WAITS_FOR_ANSWER");
  return later.length > 0 && later.find((code) => code !== "VM_RECOGNISED") !== "VM_PLACED";
}

/**
 * Returns all rows since the VM was last healthy. There is no time limit, because it may be waiting for a power device
 * or an operator.
 */
function lastIncident(about: readonly SourcedRow[]): readonly SourcedRow[] {
  let from = about.findLastIndex(({ row }) => !isConsequence(row));
  while (from > 0 && !isRecovery(about[from - 1]?.row) && !isDeliberate(about[from]?.row)) from -= 1;
  return about.slice(Math.max(0, from));
}

/** Whether this is somebody's decision, which nothing before it has caused. */
function isDeliberate(row: JournalRow | undefined): boolean {
  return row?.code === "VM_ORDERED" || row?.code === "VM_STAYS_OFF" || isPlannedMove(row);
}

/**
 * Only a VM's own host records that it was healthy. If that journal is missing, the incident begins with the loss of
 * that host.
 */
function sinceLastLoss(incident: readonly SourcedRow[], journals: readonly Journal[]): readonly SourcedRow[] {
  for (const removal of removalsWithoutJournal(journals.map(({ rows }) => rows)).toReversed()) {
    const isOfLoss = ({ row }: SourcedRow) =>
      peerOf(row) === peerOf(removal) &&
      row.wallMs > removal.wallMs - NOTICED_EARLY_MS &&
      !isConsequence(row);
    const from = incident.findIndex(isOfLoss);
    if (from === -1) continue;
    const before = incident[from - 1]?.row;
    // A VM without a host also waits for every lost host. In that case the earlier incident continues.
    const wasThere =
      (before !== undefined && isConsequence(before)) ||
      incident.some((entry) => isOfLoss(entry) && entry.row.code === "VM_WAITS_FOR_HOST");
    if (wasThere) return incident.slice(from);
  }
  return incident;
}

/** Only a healthy VM is rebalanced or fails back, so whatever happened to it before is over. */
function isPlannedMove(row: JournalRow | undefined): boolean {
  return row?.code === "VM_MOVING" && textFact(row, "cause") !== null;
}

function isRecovery(row: JournalRow | undefined): boolean {
  return row !== undefined && isConsequence(row) && RECOVERY_CODES.includes(row.code);
}

function isConsequence({ code, facts }: JournalRow): boolean {
  return CONSEQUENCES.includes(code) || (code === "VM_PAUSED" && facts["held"] === false);
}

/** Describes how the incident ended for the VM. Returns null if its last row is not a recovery. */
function outcomeText(last: JournalRow, later: readonly JournalRow[], headline: JournalRow): string | null {
  if (!isConsequence(last)) return null;
  const where = `on node ${last.node} at ${clock(last.wallMs)}`;
  if (last.code === "STORAGE_BACK") return `had its storage back ${where}`;
  if (last.code === "DISKS_REPLICATED") return `had two current copies at ${clock(last.wallMs)}`;
  if (last.code === "VM_PAUSED") return `was resumed ${where}`;
  const start = later.findLast(({ code }) => code === "VM_STARTED" || code === "VM_MOVED");
  const isReady = last.code === "VM_READY";
  if (start?.code === "VM_STARTED") {
    const ready = isReady ? `, and was ready ${duration(last.wallMs - start.wallMs)} later` : "";
    const has = (wanted: ReasonCode) => [headline, ...later].some(({ code }) => code === wanted);
    const order = has("VM_WAITS_FOR_ORDER") ? ", after waiting for the VMs that it needs" : "";
    const verb = has("VM_GUEST_RESTARTED") ? "restarted" : "started";
    return `was ${verb} on node ${start.node} at ${clock(start.wallMs)}${order}${ready}`;
  }
  if (isReady) return `was ready ${where}`;
  return start === undefined ? `was running ${where}` : `arrived ${where}`;
}

function sinceText(name: string, last: JournalRow, outcome: string | null, headline: JournalRow): string {
  if (outcome !== null) return `${name} ${outcome}.`;
  const after = duration(last.wallMs - headline.wallMs);
  return nodeNamed(`At ${clock(last.wallMs)}, ${after} later, ${eventText([last], last, false)}.`, last.node);
}
