import { type ClusterConfig, type NodeId, nodesText, QuorateError } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { runningConfiguration } from "../configuration-file.ts";
import { queryJournal } from "../journal-source.ts";
import { askOtherHost } from "../status/other-hosts.ts";
import { type locateNode, takeSnapshot } from "../status/snapshot.ts";
import { statusOf } from "../status/status.ts";
import { linesOf } from "../vm/lines.ts";
import { advise, hostsInvolved } from "./accounts.ts";
import { asJournal, type PeerLog, peerLogs, type TimeSpan } from "./peer-logs.ts";
import { choose } from "./choose.ts";
import { type Explanation, explain } from "./explain.ts";
import type { HostExplanation, LaterEvent, WhyJson } from "./schema.ts";
import { ago, dayAndTime } from "./phrases.ts";
import { parseTarget, targetText } from "./target.ts";
import { historyOf, type IncidentView } from "./journal.ts";
import { type Readable, readableFor } from "./readable.ts";
import { type Report, reportOf } from "./report.ts";
import { logsSinceDowntime, spanOf } from "./spans.ts";
import { clusterNowText, vmNowText } from "./summary.ts";

/** This covers months of normal operation, or one day with many failures. */
const ROWS_LIMIT = 20_000;

export interface WhyAnswer extends Report {
  later: LaterEvent | null;
  /** The VM or the host that the answer is about. */
  subject: { vm: string | null; host: NodeId | null };
  advice: string | null;
  /** The current problems from this host's status. They are only included when `why` is run without an argument. */
  wrongNow: string[];
  /** The problems in `wrongNow` that are lost rings. A lost ring begins no incident, so the explained incident may be unrelated. */
  lostRings: string[];
  notes: string[];
  tokenMs: number | null;
  readable: Readable;
}

/** The inputs from which an answer is built. */
export interface WhySource {
  /** The node whose journal `rows` comes from. */
  node: NodeId;
  /** The decisions of `node`, oldest first. */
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

/** Explains an incident from the journals of all reachable hosts, without the current state. */
export async function whyFromJournals(
  where: ReturnType<typeof locateNode>,
  about: string | undefined,
  limit: number,
): Promise<WhyAnswer> {
  const others = otherNodes(where);
  return await whyFrom(
    {
      ...(await queryJournal(where, { limit })),
      node: where.nodeId,
      config: runningConfiguration(where.stateDir),
      nowMs: Date.now(),
      ask: (span) => peerLogs(where, others, span),
    },
    about,
  );
}

/** Answers `quorate why`. */
export async function whyOf(
  where: ReturnType<typeof locateNode>,
  about: string | undefined,
  limit = ROWS_LIMIT,
): Promise<WhyAnswer> {
  const answer = await whyFromJournals(where, about, limit);
  const snapshot = await takeSnapshot(where, { askOther: askOtherHost });
  const status = statusOf(snapshot);
  const { vm, host } = answer.subject;
  const known = snapshot.machines?.value;
  const line = known == null ? undefined : linesOf(known).find((each) => each.vm === vm);
  const now = line === undefined ? clusterNowText(status, host) : vmNowText(line);
  const problems = about === undefined ? status.degraded : [];
  return {
    ...answer,
    summary: { ...answer.summary, now },
    wrongNow: problems.map(({ message }) => message),
    lostRings: problems.flatMap(({ code, message }) => (code === "link_down" ? message : [])),
  };
}

export async function whyFrom(source: WhySource, about: string | undefined): Promise<WhyAnswer> {
  const { rows, problem, config, nowMs } = source;
  const target = parseTarget(about, config, nowMs);
  const own = { node: source.node, rows };
  const logs = await logsSinceDowntime(rows, spanOf(own, target, nowMs), (span) => source.ask(span));
  const journals = [
    { ...own, problem: null },
    ...logs.map((log) => ({ ...asJournal(log), problem: log.problem })),
  ];
  const choice = choose(historyOf(journals, config?.witness?.id ?? null), target);
  if (choice === null) throw nothingKnown(targetText(target), rows[0]?.wallMs);
  const { view, later } = choice;
  const report = reportOf(view, journals, source.isFromFile === true ? "date" : { nowMs });
  const { explanation, accounts } = report;
  const tokenMs = config?.tokenMs ?? null;
  const [affected = view.node] = explanation.cause?.kind === "cut-off" ? [] : hostsInvolved(explanation);
  return {
    ...report,
    later: later === null ? null : laterEvent(later),
    subject: { vm: view.vm?.name ?? null, host: target.kind === "node" ? target.node : affected },
    advice: advise(explanation, accounts, tokenMs),
    wrongNow: [],
    lostRings: [],
    notes: [...incomplete(rows, problem, nowMs), ...unreachableNotes(logs, accounts)],
    tokenMs,
    readable: readableFor(
      config,
      journals.map((journal) => journal.rows),
    ),
  };
}

function laterEvent({ rows, headline }: IncidentView): LaterEvent {
  const { sentence, cause } = explain(rows, headline);
  return { atMs: headline.wallMs, sentence, cause: causeJson(cause) };
}

function causeJson(cause: Explanation["cause"]): WhyJson["cause"] {
  return cause === null ? null : { kind: cause.kind, phrase: cause.phrase };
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
  const { summary, explanation, extent, later, accounts, away, advice, wrongNow, notes } = answer;
  const { sentence, decision, cause, rule, otherwise, since, before, after } = explanation;
  return {
    sentence,
    summary,
    later,
    incident: extent,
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
