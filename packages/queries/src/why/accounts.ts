/**
 * An account is another host's own explanation of an incident. From outside, a dead host and a cut cable look alike,
 * but the host itself knows the difference once it can be asked.
 */
import type { Decision, NodeId } from "@quorate/contracts";
import { asRows, inOrder, type JournalRow } from "@quorate/journal-file";
import { incidentsOf } from "../incidents/incidents.ts";
import { durationUs, numberFact, peerOf } from "../incidents/rows.ts";
import { adviceFor } from "./advice.ts";
import { ALL_CUT_OFF, type Cause } from "./cause.ts";
import { type Explanation, explain } from "./explain.ts";
import type { HostExplanation } from "./schema.ts";
import { headlineOf, INCIDENT_FROM, REPORTED_FROM, type Severities, severitiesOf } from "./headlines.ts";
import { wentDown } from "./local-causes.ts";
import { nodeNamed } from "./phrases.ts";
import type { Journal } from "./journal.ts";
import { isSameBoot, uncleanBootOf } from "./rows.ts";

/** Causes that this host can only observe from outside. */
const REMOTE_CAUSES: readonly string[] = [
  "peer-silent",
  "peer-left",
  "peer-removed",
  "evaluator-silent",
  "one-way",
  "handed-over",
  // Whether the others still heard this host distinguishes a one-way fault from a full cut.
  "cut-off",
];

/** The maximum number of accounts. When a host has lost all its peers, they would all report the same. */
const MAX_ACCOUNTS = 2;

/** A host notices its own problem at most this long before the others miss it. */
const BEFORE_MS = 2000;

/** A row that comes more than this long after a decision belongs to another incident, unless it is the host's boot after a failure. */
const SAME_INCIDENT_MS = 15 * 60_000;

/** Returns the other hosts that the cause is about. */
export function hostsInvolved({ cause, decision }: Explanation): NodeId[] {
  if (cause === null || !REMOTE_CAUSES.includes(cause.kind) || cause.isCommon === true) return [];
  const nodes = cause.rows.map((row) => numberFact(row, "releasedBy") ?? peerOf(row));
  return [...new Set(nodes)]
    .filter((node) => node !== null)
    .filter((node) => node !== decision.node)
    .slice(0, MAX_ACCOUNTS);
}

/**
 * Returns the time from which other hosts' incidents belong to this one: just before those hosts were last heard, if
 * that is known.
 */
export function beganMs({ cause, decision }: Explanation): number {
  const heard = (cause?.rows ?? []).map((row) => row.wallMs - (numberFact(row, "silentMs") ?? 0));
  return Math.min(decision.wallMs, ...heard) - BEFORE_MS;
}

/** A host's journal, or why it could not be read. */
export interface PeerJournal extends Journal {
  problem: string | null;
}

export function accountsOf(logs: readonly PeerJournal[], sinceMs: number): HostExplanation[] {
  return logs.map(({ node, rows, problem }) =>
    problem === null ? accountOf(node, rows, sinceMs) : { node, sentence: null, cause: null, problem },
  );
}

/** Builds a host's account from its decisions, whose times must already be converted to the local clock. */
export function accountOf(node: NodeId, decisions: readonly Decision[], sinceMs: number): HostExplanation {
  const rows: JournalRow[] = inOrder(asRows(decisions, []));
  const severities = severitiesOf(rows);
  const headline = firstHeadlineSince(rows, severities, sinceMs);
  if (headline === null) return { node, sentence: null, cause: null, problem: null };
  const boot = uncleanBootOf(rows, headline);
  const { sentence, cause } =
    boot === undefined
      ? explain(rows, headline)
      : { sentence: nodeNamed(boot.message, node), cause: wentDown(boot) };
  return {
    node,
    sentence,
    cause: cause === null ? null : { kind: cause.kind, phrase: cause.phrase },
    problem: null,
  };
}

function firstHeadlineSince(
  rows: readonly JournalRow[],
  severities: Severities,
  sinceMs: number,
): JournalRow | null {
  const untilMs = sinceMs + SAME_INCIDENT_MS;
  const [first, second] = incidentsOf(rows)
    .toReversed()
    .filter(({ kind }) => kind !== "vm")
    .map((incident) => incident.rows.filter((row) => (severities.get(row) ?? 0) >= REPORTED_FROM))
    .filter((important) => important.some(({ wallMs }) => wallMs >= sinceMs))
    .flatMap((important) => headlineOf(inOrder(important), severities) ?? []);
  if (first === undefined) return null;
  // A brief stall does not explain a host's silence if the next thing that the host recorded is its boot.
  const isBeforeBoot = second !== undefined && !isSameBoot(first, second);
  const headline = isBeforeBoot && (severities.get(first) ?? 0) < INCIDENT_FROM ? second : first;
  if (headline.wallMs - durationUs(headline) / 1000 <= untilMs) return headline;
  const lastOfPreviousBoot = rows
    .slice(0, rows.indexOf(headline))
    .findLast((row) => !isSameBoot(row, headline));
  const wasDownSince =
    (lastOfPreviousBoot?.wallMs ?? 0) <= untilMs && uncleanBootOf(rows, headline) !== undefined;
  return wasDownSince ? headline : null;
}

/** Returns the cause without the asking host's guesses, once every host involved has given its account. */
function certainPhrase(cause: Cause, accounts: readonly HostExplanation[]): string {
  if (accounts.length === 0) return cause.phrase;
  if (cause.kind === "cut-off" && accounts.every((account) => account.cause?.kind === "cut-off"))
    return ALL_CUT_OFF;
  return accounts.every(({ sentence }) => sentence !== null) ? (cause.sure ?? cause.phrase) : cause.phrase;
}

/** Removes the guesses from the explanation's sentence once every host involved has given its account. */
export function withoutGuesses(explanation: Explanation, accounts: readonly HostExplanation[]): Explanation {
  const { cause, decision, sentence } = explanation;
  if (cause === null) return explanation;
  const certain = nodeNamed(certainPhrase(cause, accounts), decision.node);
  return {
    ...explanation,
    sentence: sentence.replace(nodeNamed(cause.phrase, decision.node), () => certain),
  };
}

/** Returns the deepest known cause as a clause: the affected host's own if it has one, or else the observed one. */
export function rootCauseText(explanation: Explanation, accounts: readonly HostExplanation[]): string | null {
  const { cause, decision } = explanation;
  if (cause === null) return null;
  // A host that lost all others is itself the affected one. So is one whose heartbeats were dropped.
  const affected = ["cut-off", "one-way"].includes(cause.kind) ? [] : hostsInvolved(explanation);
  for (const { node, cause: own } of accounts) {
    if (own === null || !affected.includes(node)) continue;
    if (own.kind === "cut-off") return `node ${node} kept running, but lost contact with all other hosts`;
    if (own.kind !== "started" && !REMOTE_CAUSES.includes(own.kind)) return nodeNamed(own.phrase, node);
  }
  return nodeNamed(certainPhrase(cause, accounts), decision.node);
}

/** Returns advice on preventing the cause. The cause that the affected host itself reports takes precedence. */
export function advise(
  { cause }: Explanation,
  accounts: readonly HostExplanation[],
  tokenMs: number | null,
): string | null {
  const reportedKinds = [...accounts.map((account) => account.cause?.kind), cause?.kind];
  // A one-way fault goes first: the host that hears nothing reports a cut, but a peer that still hears it knows better.
  const kinds = reportedKinds.toSorted(
    (left, right) => Number(right === "one-way") - Number(left === "one-way"),
  );
  return kinds.map((kind) => adviceFor(kind, tokenMs)).find((advice) => advice !== null) ?? null;
}

export function accountText({ node, sentence, problem }: HostExplanation): string {
  if (problem !== null) return `Node ${node} may know more, but cannot be reached: ${problem}`;
  return `Node ${node} itself reports: ${sentence ?? "nothing unusual at that time."}`;
}
