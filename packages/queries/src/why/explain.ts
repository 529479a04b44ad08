import { decisionRule, type ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { type Cause, lower } from "./cause.ts";
import { causeOf } from "./causes.ts";
import { incidentsOf } from "../incidents/incidents.ts";
import { REPORTED_FROM, severitiesOf } from "./headlines.ts";
import { eventText, isSameMaster } from "./event-text.ts";
import { clock, nodeNamed, withoutStop } from "./phrases.ts";
import { isSameBoot, vmsOf, masterBefore, roleAfter } from "./rows.ts";

export interface Explanation {
  /** One sentence that names the cause. */
  sentence: string;
  /** What happened, as a clause without its time and cause. */
  event: string;
  /** The decision is its own cause, as a flushed ruleset or a killed VM is. */
  isRootCause: boolean;
  decision: JournalRow;
  cause: Cause | null;
  rule: string | null;
  otherwise: string | null;
  /** The rows that led to the decision, and those that followed at once. Both are oldest first and omit noise. */
  before: JournalRow[];
  after: JournalRow[];
  /** What has happened since, or an empty string. */
  since: string;
}

const CHAIN_BEFORE = 12;
const CHAIN_AFTER = 10;
const AFTER_US = 3_000_000;

/** The steps of an election are only details in the journal, but the chain of events needs them. */
const SHOWN_DETAILS: readonly ReasonCode[] = [
  "STANDING",
  "VOTED",
  "heartbeats-missing",
  "link-silent",
  "answer-missing",
];

export function explain(
  rows: readonly JournalRow[],
  headline: JournalRow,
  cause = causeOf(rows, headline),
): Explanation {
  const rule = decisionRule(headline.service, headline.code);
  const because = cause === null ? "" : `${conjunctionFor(rows, headline, cause)} ${cause.phrase}`;
  const what = eventText(rows, headline, true);
  // The decision's own message already states the cause.
  const isRootCause =
    cause !== null &&
    (cause.rows.length === 0 ||
      (cause.rows.includes(headline) &&
        (what.endsWith(withoutStop(headline.message)) || what === lower(headline.message))));
  return {
    sentence: nodeNamed(`At ${clock(headline.wallMs)} ${what}${isRootCause ? "" : because}.`, headline.node),
    event: nodeNamed(eventText(rows, headline, false), headline.node),
    isRootCause,
    decision: headline,
    cause,
    rule: rule?.rule ?? null,
    otherwise: rule?.otherwise ?? null,
    before: chainBefore(rows, headline, cause),
    after: chainAfter(rows, headline).filter((row) => cause?.rows.includes(row) !== true),
    since: sinceThen(rows, headline),
  };
}

/**
 * Returns the conjunction between event and cause. "Because" would be wrong for a host that finds a master after a
 * reboot, or for a master that is re-elected after a failure.
 */
function conjunctionFor(rows: readonly JournalRow[], headline: JournalRow, { kind }: Cause): string {
  if (headline.event !== "quorum.master_changed") return " because";
  if (kind === "host-went-down") return "; before that,";
  return isSameMaster(rows, headline) ? ", after" : " because";
}

function isShown(row: JournalRow): boolean {
  return row.weight !== "detail" || SHOWN_DETAILS.includes(row.code);
}

function chainBefore(rows: readonly JournalRow[], headline: JournalRow, cause: Cause | null): JournalRow[] {
  const index = rows.indexOf(headline);
  const causes = new Set(cause?.rows ?? []);
  const oldest = Math.min(
    headline.monoUs - 3_000_000,
    ...[...causes].filter((row) => isSameBoot(row, headline)).map(({ monoUs }) => monoUs),
  );
  const vms = vmsOf(headline);
  const isAboutSameVm = (row: JournalRow) => vmsOf(row).some((vm) => vms.includes(vm));
  const isNear = (row: JournalRow) => isSameBoot(row, headline) && row.monoUs >= oldest && isShown(row);
  const near = withoutRepeats(
    rows.slice(0, index).filter((row) => causes.has(row) || isNear(row) || isAboutSameVm(row)),
  );
  const newest = new Set(near.slice(-CHAIN_BEFORE));
  // A cause belongs in the chain even if it was recorded after the headline.
  const late = [...causes].filter((row) => rows.indexOf(row) > index);
  return [...near.filter((row) => causes.has(row) || newest.has(row)), ...late];
}

function chainAfter(rows: readonly JournalRow[], headline: JournalRow): JournalRow[] {
  const index = rows.indexOf(headline);
  return withoutRepeats(
    rows
      .slice(index + 1)
      .filter(
        (row) =>
          isSameBoot(row, headline) && row.monoUs - headline.monoUs <= AFTER_US && row.weight !== "detail",
      ),
  ).slice(0, CHAIN_AFTER);
}

/** Keeps only the first row with each message. */
function withoutRepeats(rows: readonly JournalRow[]): JournalRow[] {
  return rows.filter((row, index) => rows.findIndex(({ message }) => message === row.message) === index);
}

function sinceThen(rows: readonly JournalRow[], headline: JournalRow): string {
  const later = rows.slice(rows.indexOf(headline) + 1);
  const role = later.findLast((row) => roleAfter(row) !== null);
  const sentences: string[] = [];
  if (role !== undefined) {
    const master = masterBefore([...rows, role], role);
    const of =
      roleAfter(role) === "slave" && typeof master === "number" && master !== role.node
        ? ` of node ${master}`
        : "";
    sentences.push(`Node ${role.node} became ${roleAfter(role)}${of} at ${clock(role.wallMs)}.`);
  }
  const severities = severitiesOf(rows);
  const more = incidentsOf(later).filter((incident) =>
    incident.rows.some((row) => (severities.get(row) ?? 0) >= REPORTED_FROM),
  ).length;
  if (more > 1) sentences.push("More has happened since: `quorate incident` lists it.");
  return sentences.join(" ");
}
