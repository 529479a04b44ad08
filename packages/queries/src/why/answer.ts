import { type ClusterConfig, type NodeId, QuorateError } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { runningConfiguration } from "../configuration-file.ts";
import { queryJournal } from "../journal-source.ts";
import { type locateNode, takeSnapshot } from "../status/snapshot.ts";
import { statusOf } from "../status/status.ts";
import { vmLines } from "../vm/lines.ts";
import { advise, beganMs, hostsInvolved, withoutGuesses } from "./accounts.ts";
import { accountsOf, asJournal, type PeerLog, peerLogs, type TimeSpan } from "./peer-logs.ts";
import { outagesIn, outagesSinceRemoval } from "./outages.ts";
import { NEAR_MS } from "./choose.ts";
import { type Explanation, explain } from "./explain.ts";
import type { HostExplanation, LaterEvent, Outage, Summary, WhyJson } from "./schema.ts";
import { ago, dayAndTime, nodesText } from "./phrases.ts";
import { parseTarget, targetText, type WhyTarget } from "./target.ts";
import type { IncidentView } from "./journal.ts";
import { mainIncident, mainIncidentFromMs } from "./main-incident.ts";
import { type Readable, readableFor } from "./readable.ts";
import { clusterNowText, summaryOf, vmNowText } from "./summary.ts";

/** This covers months of normal operation, or one day with many failures. */
const ROWS_LIMIT = 20_000;

/**
 * The margins of the time span requested from peers. They may have noticed an incident earlier, and a host that lost
 * power only records that after it has booted.
 */
const BEFORE_MS = 2 * 60_000;
const AFTER_MS = 15 * 60_000;

export interface WhyAnswer {
  summary: Summary;
  explanation: Explanation;
  later: LaterEvent | null;
  /** The VM or the host that the answer is about. */
  subject: { vm: string | null; host: NodeId | null };
  accounts: HostExplanation[];
  away: Outage[];
  advice: string | null;
  /** The current problems from this host's status. They are only included when `why` is run without an argument. */
  wrongNow: string[];
  notes: string[];
  tokenMs: number | null;
  readable: Readable;
}

/** The inputs from which an answer is built. */
export interface WhySource {
  /** The node whose journal `rows` comes from. */
  node: NodeId;
  /** That host's decisions, oldest first. */
  rows: readonly JournalRow[];
  /** Why rows may be missing, or null if they are complete. */
  problem: string | null;
  config: ClusterConfig | null;
  nowMs: number;
  /** The journals come from an incident file, so `nowMs` is long past and no ages are shown. */
  isFromFile?: boolean;
  /** Fetches the decisions of all other hosts within the time span. */
  ask(span: TimeSpan): Promise<PeerLog[]>;
}

export function otherNodes({ stateDir, nodeId }: { stateDir: string; nodeId: NodeId }): NodeId[] {
  const nodes = runningConfiguration(stateDir)?.nodes ?? [];
  return nodes.map(({ id }) => id).filter((id) => id !== nodeId);
}

/** Answers `quorate why` from the journals of all reachable hosts. */
export async function whyOf(
  where: ReturnType<typeof locateNode>,
  about: string | undefined,
  limit = ROWS_LIMIT,
): Promise<WhyAnswer> {
  const config = runningConfiguration(where.stateDir);
  const others = otherNodes(where);
  const answer = await whyFrom(
    {
      ...(await queryJournal(where, { limit })),
      node: where.nodeId,
      config,
      nowMs: Date.now(),
      ask: (span) => peerLogs(where, others, span),
    },
    about,
  );
  const snapshot = await takeSnapshot(where);
  const status = statusOf(snapshot);
  const { vm, host } = answer.subject;
  const known = snapshot.machines?.value;
  const line = known == null ? undefined : vmLines(known.own, known.master).find((each) => each.vm === vm);
  const now = line === undefined ? clusterNowText(status, host) : vmNowText(line);
  const wrongNow = about === undefined ? status.degraded.map(({ message }) => message) : [];
  return { ...answer, summary: { ...answer.summary, now }, wrongNow };
}

export async function whyFrom(source: WhySource, about: string | undefined): Promise<WhyAnswer> {
  const { rows, problem, config, nowMs } = source;
  const target = parseTarget(about, config, nowMs);
  const logs = await source.ask(spanOf(target, mainIncidentFromMs(rows, target), nowMs));
  const own = { node: source.node, rows };
  const others = logs.map(asJournal);
  const incident = mainIncident(own, others, target);
  if (incident === null) throw nothingKnown(targetText(target), rows[0]?.wallMs);
  const { view } = incident;
  const sourceExplanation = explain(view.rows, view.headline);
  const explained = { ...sourceExplanation, since: view.since ?? sourceExplanation.since };
  const involved = [...hostsInvolved(explained), ...(view.newMaster === null ? [] : [view.newMaster])];
  const allLogs: PeerLog[] = [{ node: source.node, decisions: [...rows], problem: null }, ...logs];
  const accounts = accountsOf(
    [...new Set(involved)].flatMap((node) => allLogs.find((each) => each.node === node) ?? []),
    beganMs(explained),
  );
  const explanation = withoutGuesses(explained, accounts);
  const journals = [rows, ...others.map((journal) => journal.rows)];
  const sinceRemoval = outagesSinceRemoval(explanation.decision, journals);
  const away = sinceRemoval.length > 0 ? sinceRemoval : outagesIn(explanation, journals);
  const notes = [...incomplete(rows, problem, nowMs), ...unreachableNotes(logs, accounts)];
  const tokenMs = config?.tokenMs ?? null;
  const [affected = view.node] = explanation.cause?.kind === "cut-off" ? [] : hostsInvolved(explanation);
  return {
    summary: summaryOf(
      { explanation, accounts, away, vm: view.vm, journals },
      source.isFromFile === true ? "date" : { nowMs },
    ),
    explanation,
    later: incident.later === null ? null : laterEvent(incident.later),
    subject: { vm: view.vm?.name ?? null, host: target.kind === "node" ? target.node : affected },
    accounts,
    away,
    advice: advise(explanation, accounts, tokenMs),
    wrongNow: [],
    notes,
    tokenMs,
    readable: readableFor(config, journals),
  };
}

function laterEvent({ rows, headline }: IncidentView): LaterEvent {
  const { sentence, cause } = explain(rows, headline);
  return { atMs: headline.wallMs, sentence, cause: causeJson(cause) };
}

function causeJson(cause: Explanation["cause"]): WhyJson["cause"] {
  return cause === null ? null : { kind: cause.kind, phrase: cause.phrase };
}

/** Returns the time span in which other hosts may know more about the target, or about a newer incident. */
function spanOf(target: WhyTarget, ownMs: number | null, nowMs: number): TimeSpan {
  // A VM's incident may have begun long ago.
  if (target.kind === "vm") return { fromMs: 0, untilMs: nowMs };
  if (target.kind === "time") {
    return { fromMs: target.atMs - NEAR_MS - BEFORE_MS, untilMs: target.atMs + NEAR_MS + AFTER_MS };
  }
  const atMs = ownMs ?? 0;
  const isOver = target.kind === "term" && ownMs !== null;
  return { fromMs: Math.max(0, atMs - BEFORE_MS), untilMs: isOver ? atMs + AFTER_MS : nowMs };
}

function incomplete(rows: readonly JournalRow[], problem: string | null, nowMs: number): string[] {
  if (problem === null) return [];
  const newest = rows.at(-1);
  const age = newest === undefined ? "" : ` The newest entry is ${ago(nowMs - newest.wallMs)} old.`;
  return [`The journal may be incomplete: ${problem}.${age}`];
}

/** Returns notes on the hosts that could not be asked, except those whose account already says so. */
function unreachableNotes(logs: readonly PeerLog[], accounts: readonly HostExplanation[]): string[] {
  const byProblem = Map.groupBy(
    logs.filter(
      ({ node, problem }) => problem !== null && !accounts.some((account) => account.node === node),
    ),
    ({ problem }) => problem,
  );
  return [...byProblem].map(
    ([problem, silent]) => `No journal from ${nodesText(silent.map(({ node }) => node))}: ${problem}`,
  );
}

export function whyJson(node: number, answer: WhyAnswer): WhyJson {
  const { summary, explanation, later, accounts, away, advice, wrongNow, notes } = answer;
  const { sentence, decision, cause, rule, otherwise, since, before, after } = explanation;
  return {
    sentence,
    summary,
    later,
    decision,
    rule,
    otherwise,
    since,
    node,
    cause: causeJson(cause),
    others: accounts,
    away,
    advice,
    wrongNow,
    notes,
    before,
    after,
  };
}

function nothingKnown(about: string, oldestMs: number | undefined): QuorateError {
  const span = oldestMs === undefined ? "is empty" : `begins at ${dayAndTime(oldestMs)}`;
  return new QuorateError(
    "NOTHING_KNOWN",
    `No reachable host has a record of ${about}. The journal of this host ${span}.`,
    "`quorate log` lists its entries.",
  );
}
