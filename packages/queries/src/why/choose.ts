import { assertNever } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { headlineOf, type Severities, severitiesOf, incidents, REPORTED_FROM } from "./headlines.ts";
import { vmIncident } from "./vm-incident.ts";
import { failedGuestOf, peerOf, roleAfter } from "./rows.ts";
import type { WhyTarget } from "./target.ts";

/** A query for a time finds the nearest incident within this distance. */
export const NEAR_MS = 10 * 60_000;

/** Selects the decision to explain. Returns null if the rows contain nothing about the target. */
export function chooseHeadline(rows: readonly JournalRow[], target: WhyTarget): JournalRow | null {
  const severities = severitiesOf(rows);
  switch (target.kind) {
    case "last":
      return headlineOf(incidents(rows, severities).at(-1) ?? [], severities);
    case "node":
      return aboutNode(rows, severities, target.node);
    case "term":
      return aboutTerm(rows, severities, target.term);
    case "time":
      return aboutTime(rows, severities, target.atMs);
    case "vm":
      return vmIncident([{ node: 0, rows }], target.vm)?.headline ?? null;
    default:
      return assertNever(target);
  }
}

/** Returns the latest important decision that affected the node. */
function aboutNode(rows: readonly JournalRow[], severities: Severities, node: number): JournalRow | null {
  const about = rows.filter((row) => {
    if (failedGuestOf(row) !== null) return false;
    if (row.event === "quorum.master_changed") return row.new === node || row.old === node;
    const peer = peerOf(row);
    if (row.node === node) return peer === null || roleAfter(row) !== null;
    return peer === node;
  });
  const headline = headlineOf(incidents(about, severities).at(-1) ?? [], severities);
  return headline ?? about.findLast(({ weight }) => weight !== "detail") ?? null;
}

/** Returns the row in which a master won the term, or else the most severe row about the term. */
function aboutTerm(rows: readonly JournalRow[], severities: Severities, term: number): JournalRow | null {
  const of = rows.filter((row) => row.facts["term"] === term);
  const won = of.find(
    (row) =>
      roleAfter(row) === "master" || (row.event === "quorum.master_changed" && typeof row.new === "number"),
  );
  return (
    won ??
    headlineOf(of, severities) ??
    rows.find((row) => row.term === term && (severities.get(row) ?? 0) >= REPORTED_FROM) ??
    null
  );
}

function aboutTime(rows: readonly JournalRow[], severities: Severities, atMs: number): JournalRow | null {
  const distance = (row: JournalRow) => Math.abs(row.wallMs - atMs);
  const near = incidents(rows, severities).filter((incident) =>
    incident.some((row) => distance(row) <= NEAR_MS),
  );
  const nearest = near.toSorted(
    (left, right) => Math.min(...left.map(distance)) - Math.min(...right.map(distance)),
  )[0];
  if (nearest !== undefined) return headlineOf(nearest, severities);
  const plain = rows.filter((row) => distance(row) <= NEAR_MS && row.weight !== "detail");
  return plain.toSorted((left, right) => distance(left) - distance(right))[0] ?? null;
}
