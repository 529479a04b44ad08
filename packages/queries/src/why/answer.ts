import { type ClusterConfig, type NodeId, QuorateError } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { runningConfiguration } from "../configuration-file.ts";
import { queryJournal } from "../journal-source.ts";
import { type locateNode, takeSnapshot } from "../status/snapshot.ts";
import { statusOf } from "../status/status.ts";
import { advise, beganMs, hostsInvolved, withoutGuesses } from "./accounts.ts";
import { accountsOf, asJournal, type PeerLog, peerLogs, type TimeSpan } from "./peer-logs.ts";
import { outagesIn, outagesSinceRemoval } from "./outages.ts";
import { chooseHeadline, NEAR_MS } from "./choose.ts";
import { type Explanation, explain } from "./explain.ts";
import type { Account, Outage, WhyJson } from "./schema.ts";
import { ago, list } from "./phrases.ts";
import { parseTarget, targetText, type WhyTarget } from "./target.ts";
import { chooseIncidentView } from "./incident-views.ts";

/** This covers months of normal operation, or one day with many failures. */
const ROWS_LIMIT = 20_000;

/**
 * The margins of the time span requested from peers. They may have noticed an incident earlier, and a host that lost
 * power only records that after it has booted.
 */
const BEFORE_MS = 2 * 60_000;
const AFTER_MS = 15 * 60_000;

export interface WhyAnswer {
  explanation: Explanation;
  accounts: Account[];
  away: Outage[];
  advice: string | null;
  /** The current problems from this host's status. They are only included when `why` is run without an argument. */
  wrongNow: string[];
  notes: string[];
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
  if (about !== undefined) return answer;
  const { degraded } = statusOf(await takeSnapshot(where));
  return { ...answer, wrongNow: degraded.map(({ message }) => message) };
}

export async function whyFrom(source: WhySource, about: string | undefined): Promise<WhyAnswer> {
  const { rows, problem, config, nowMs } = source;
  const target = parseTarget(about, config, nowMs);
  const logs = await source.ask(spanOf(target, chooseHeadline(rows, target), nowMs));
  const own = { node: source.node, rows };
  const others = logs.map(asJournal);
  const telling = chooseIncidentView(own, others, target);
  if (telling === null) throw nothingKnown(targetText(target), rows.length, rows[0]?.wallMs);
  const sourceExplanation = explain(telling.rows, telling.headline);
  const explained = { ...sourceExplanation, since: telling.since ?? sourceExplanation.since };
  const involved = [...hostsInvolved(explained), ...(telling.newMaster === null ? [] : [telling.newMaster])];
  const allLogs: PeerLog[] = [{ node: source.node, decisions: [...rows], problem: null }, ...logs];
  const accounts = accountsOf(
    [...new Set(involved)].flatMap((node) => allLogs.find((each) => each.node === node) ?? []),
    beganMs(explained),
  );
  const explanation = withoutGuesses(explained, accounts);
  const journals = [rows, ...others.map((journal) => journal.rows)];
  const sinceRemoval = outagesSinceRemoval(explanation, journals);
  const away = sinceRemoval.length > 0 ? sinceRemoval : outagesIn(explanation, journals);
  const notes = [...incomplete(rows, problem, nowMs), ...unreachableNotes(logs, accounts)];
  return { explanation, accounts, away, advice: advise(explanation, accounts), wrongNow: [], notes };
}

/** Returns the time span in which other hosts may know more about the target, or about a newer incident. */
function spanOf(target: WhyTarget, own: JournalRow | null, nowMs: number): TimeSpan {
  // A VM's incident may have begun long ago.
  if (target.kind === "vm") return { fromMs: 0, untilMs: nowMs };
  if (target.kind === "time") {
    return { fromMs: target.atMs - NEAR_MS - BEFORE_MS, untilMs: target.atMs + NEAR_MS + AFTER_MS };
  }
  const atMs = own?.wallMs ?? 0;
  const isOver = target.kind === "term" && own !== null;
  return { fromMs: Math.max(0, atMs - BEFORE_MS), untilMs: isOver ? atMs + AFTER_MS : nowMs };
}

function incomplete(rows: readonly JournalRow[], problem: string | null, nowMs: number): string[] {
  if (problem === null) return [];
  const newest = rows.at(-1);
  const age = newest === undefined ? "" : ` The newest decision kept is ${ago(nowMs - newest.wallMs)} old.`;
  return [`The journal may be incomplete: ${problem}.${age}`];
}

/** Returns notes on the hosts that could not be asked, except those whose account already says so. */
function unreachableNotes(logs: readonly PeerLog[], accounts: readonly Account[]): string[] {
  const byProblem = Map.groupBy(
    logs.filter(
      ({ node, problem }) => problem !== null && !accounts.some((account) => account.node === node),
    ),
    ({ problem }) => problem,
  );
  return [...byProblem].map(
    ([problem, silent]) =>
      `Node ${list(silent.map(({ node }) => String(node)))} cannot be asked now: ${problem}`,
  );
}

export function whyJson(node: number, { explanation, accounts, ...answer }: WhyAnswer): WhyJson {
  const { before, after, cause, ...rest } = explanation;
  return {
    ...rest,
    node,
    cause: cause === null ? null : { kind: cause.kind, phrase: cause.phrase },
    others: accounts,
    ...answer,
    before,
    after,
  };
}

function nothingKnown(about: string, count: number, oldestMs: number | undefined): QuorateError {
  const span =
    oldestMs === undefined
      ? "It is empty."
      : `It has ${count} decisions, from ${new Date(oldestMs).toISOString()} on.`;
  return new QuorateError(
    "NOTHING_KNOWN",
    `The journal of this node knows nothing of ${about}, nor does that of another one that could be asked. ${span}`,
    "`quorate log` lists what there is.",
  );
}
