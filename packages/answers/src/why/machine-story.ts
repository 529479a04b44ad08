/**
 * What happened to a VM is spread over the journals of the host that ran it, of the master, and of the host that runs it now.
 */
import type { ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { nameAsTyped } from "../configuration-file.ts";
import { clock, nodeNamed, seconds } from "./phrases.ts";
import { vmsOf, peerOf, removalsOfUnasked, textFact } from "./rows.ts";
import type { Journal, Telling } from "./journal.ts";

/** What follows from something else: a start, a place, gates that open. */
const CONSEQUENCES: readonly ReasonCode[] = [
  "VM_PLACED",
  "VM_STARTED",
  "VM_REACHABLE",
  "VM_RECOGNISED",
  "VM_MOVED",
  "VM_MOVE_WAITS",
  "VM_ORDER_REFUSED",
  "STORAGE_BACK",
];
/** Of a host's storages: the VM's affair while it runs there, when it uses them. */
const OF_STORAGES: readonly ReasonCode[] = ["STORAGE_GONE", "STORAGE_BACK"];
/** With these a trouble is over. */
const WELL: readonly ReasonCode[] = ["VM_REACHABLE", "VM_PAUSED", "STORAGE_BACK"];

const HOST_LOST: readonly ReasonCode[] = ["VM_LEASE_LAPSED", "VM_WAITS_FOR_ANSWER", "VM_OWNER_NOT_FENCED"];

/** The service that acts on a removal may record that before the one that decided it. */
const NOTICED_EARLY_MS = 1000;

interface Told extends Journal {
  row: JournalRow;
}

/** The last that happened to it, told by what began it; null when no journal knows the VM. */
export function vmIncident(journals: readonly Journal[], wanted: string): Telling | null {
  const name = nameAsTyped(
    journals.flatMap(({ rows }) => rows.flatMap(vmsOf)),
    wanted,
  );
  if (name === undefined) return null;
  const about = aboutMachine(journals, name).filter((_, index, all) => !isRollCall(all, index));
  const notable = about.filter(({ row }) => row.weight !== "detail");
  const incident = sinceLastLoss(lastIncident(notable.length > 0 ? notable : about), journals);
  const causes = incident.filter(({ row }) => !isConsequence(row));
  // Of a move that failed the failure is the news.
  const first = causes.find(({ row }) => row.code !== "VM_MOVING") ?? causes[0] ?? incident[0];
  // Of a lost host, the wait explains most: why the VM was down for so long, or why it kept its memory.
  const isHostLost = first !== undefined && HOST_LOST.includes(first.row.code);
  const told = (isHostLost ? causes.find(({ row }) => row.code === "VM_WAITS_FOR_HOST") : first) ?? first;
  if (told === undefined) return null;
  const later = incident.slice(incident.indexOf(told) + 1).map(({ row }) => row);
  const since = becameOf(name, later, told.row.wallMs);
  return { node: told.node, rows: told.rows, headline: told.row, heir: null, since };
}

/** Oldest first. */
function aboutMachine(journals: readonly Journal[], name: string): Told[] {
  const all = journals
    .flatMap(({ node, rows }) => rows.map((row) => ({ node, rows, row })))
    .filter(({ row }) => vmsOf(row).includes(name) || OF_STORAGES.includes(row.code))
    .toSorted((left, right) => left.row.wallMs - right.row.wallMs);
  let host: number | null = null;
  let storages: string[] = [];
  return all.filter(({ node, row }) => {
    if (OF_STORAGES.includes(row.code))
      return node === host && storages.includes(textFact(row, "storage") ?? "");
    if (row.code === "VM_REACHABLE") {
      host = node;
      storages = textFact(row, "storages")?.split(" ") ?? storages;
    }
    return true;
  });
}

/**
 * Every new master waits for a moment to hear where each VM runs. That is news only while it lasts, or when nothing else
 * explains the start that follows.
 */
function isRollCall(about: readonly Told[], index: number): boolean {
  if (about[index]?.row.code !== "VM_WAITS_FOR_ANSWER") return false;
  const later = about
    .slice(index)
    .map(({ row }) => row.code)
    .filter((code) => code !== "VM_WAITS_FOR_ANSWER");
  return later.length > 0 && later.find((code) => code !== "VM_RECOGNISED") !== "VM_PLACED";
}

/** All since the VM was last well, however long that is ago: it may wait for a power device, or for somebody. */
function lastIncident(about: readonly Told[]): readonly Told[] {
  let from = about.findLastIndex(({ row }) => !isConsequence(row));
  while (from > 0 && !isWell(about[from - 1]?.row)) from -= 1;
  return about.slice(Math.max(0, from));
}

/** The row that says that a VM was well is in its host's journal. If that is missing, the loss of that host begins the story. */
function sinceLastLoss(incident: readonly Told[], journals: readonly Journal[]): readonly Told[] {
  for (const removal of removalsOfUnasked(journals.map(({ rows }) => rows)).toReversed()) {
    const isOfLoss = ({ row }: Told) =>
      peerOf(row) === peerOf(removal) &&
      row.wallMs > removal.wallMs - NOTICED_EARLY_MS &&
      !isConsequence(row);
    const from = incident.findIndex(isOfLoss);
    if (from === -1) continue;
    const before = incident[from - 1]?.row;
    // A VM that has no host waits for every lost host too, and its story goes on.
    const wasThere =
      (before !== undefined && isConsequence(before)) ||
      incident.some((told) => isOfLoss(told) && told.row.code === "VM_WAITS_FOR_HOST");
    if (wasThere) return incident.slice(from);
  }
  return incident;
}

function isWell(row: JournalRow | undefined): boolean {
  return row !== undefined && isConsequence(row) && WELL.includes(row.code);
}

function isConsequence({ code, facts }: JournalRow): boolean {
  return CONSEQUENCES.includes(code) || (code === "VM_PAUSED" && facts["held"] === false);
}

/** Where it runs now and how long that took, or what else has happened to it since. */
function becameOf(name: string, later: readonly JournalRow[], fromMs: number): string {
  const after = (wallMs: number) => `since ${clock(wallMs)}, ${seconds(wallMs - fromMs)} later`;
  for (const row of later.toReversed()) {
    const { code, node, wallMs, message } = row;
    if (!isConsequence(row)) return `At ${clock(wallMs)} on node ${node}: ${nodeNamed(message, node)}`;
    if (code === "VM_REACHABLE") return `${name} runs on node ${node} ${after(wallMs)}.`;
    if (code === "VM_PAUSED") return `${name} goes on ${after(wallMs)}.`;
    if (code === "STORAGE_BACK") return `${nodeNamed(message, node).replace(/\.$/, "")} ${after(wallMs)}.`;
  }
  return "";
}
