import { basename } from "node:path";
import {
  accountText,
  asJournal,
  dayAndTime,
  clock,
  day,
  hostVersions,
  type ListedIncident,
  listedIncidents,
  locateNode,
  logsSinceDowntime,
  queryJournal,
  openBus,
  otherNodes,
  type NodeDirs,
  quotedForShell,
  readableFor,
  runningConfiguration,
  runningText,
  peerLogs,
  type WhyAnswer,
  whyOf,
} from "@quorate/queries";
import {
  nodesText,
  type Decision,
  type DecisionWeight,
  decisionWeight,
  type NodeId,
} from "@quorate/contracts";
import { QUORATE_VERSION } from "@quorate/runtime";
import { writeBundle } from "../../incident/bundle.ts";
import { type IncidentPage, type PageFormat, renderPage } from "../../incident/page.ts";
import type { CommandResult } from "../../output.ts";

const ROWS_LIMIT = 20_000;
/** The span shown around the decision: long enough for its causes, and for the cluster to settle afterwards. */
const BEFORE_MS = 20_000;
const AFTER_MS = 60_000;
/** A bundle covers this much time before and after the decision, because its reader cannot query the cluster. */
const BUNDLE_MS = 15 * 60_000;

/** `quorate incident`: lists recent incidents from the journals of all hosts, one per line. */
export async function listIncidents(paths: NodeDirs, limit: number): Promise<CommandResult> {
  const where = locateNode(paths);
  const { rows } = await queryJournal(where, { limit: ROWS_LIMIT });
  const peers = await logsSinceDowntime(rows, { fromMs: 0, untilMs: Date.now() }, (span) =>
    peerLogs(where, otherNodes(where), span),
  );
  const others = peers.map(asJournal);
  const config = runningConfiguration(where.stateDir);
  const incidents = listedIncidents({ node: where.nodeId, rows }, others, limit, config?.witness?.id);
  const readable = readableFor(config, [rows, ...others.map((each) => each.rows)]);
  const silent = peers.filter(({ problem }) => problem !== null).map(({ node }) => node);
  const text = [
    ...(incidents.length === 0 ? ["No incident is recorded.\n"] : incidents.map(lineOf)),
    ...(silent.length === 0 ? [] : [`No journal from ${nodesText(silent)}: not reachable.\n`]),
  ];
  return { json: { incidents, silent }, text: text.map((line) => readable.text(line)).join("") };
}

function lineOf({ atMs, summary }: ListedIncident): string {
  return `${dayAndTime(atMs)}  ${summary.cause} ${summary.effect}\n`;
}

/** `quorate incident ABOUT`: renders one incident, from the journals of all hosts, as a page to read or forward. */
export async function showIncident(
  paths: NodeDirs,
  about: string,
  format: PageFormat,
): Promise<CommandResult> {
  const where = locateNode(paths);
  const answer = await whyOf(where, about);
  const { explanation, accounts, away, advice, notes, readable } = answer;
  const atMs = explanation.decision.wallMs;
  const span = spanAround(answer, BEFORE_MS, AFTER_MS);
  const { rows } = await queryJournal(where, { ...span, limit: ROWS_LIMIT });
  const peers = await peerLogs(where, otherNodes(where), span);
  const decisions = [...rows, ...peers.flatMap((each) => each.decisions)]
    .filter((row) => weightOf(row) !== "detail")
    .toSorted((left, right) => left.wallMs - right.wallMs);
  const page: IncidentPage = {
    cluster: where.clusterName,
    atMs,
    sentence: explanation.sentence,
    accounts: [...accounts.map(accountText), ...notes],
    away,
    advice,
    timeline: decisions.map((row) => ({
      atMs: row.wallMs,
      node: row.node,
      isImportant: weightOf(row) === "important",
      message: row.message,
    })),
  };
  return { json: { ...page, at: `${day(atMs)} ${clock(atMs)}` }, text: renderPage(page, format, readable) };
}

/** `quorate incident --bundle FILE`: saves all hosts' journals around an incident to a file for support. */
export async function bundleIncident(
  paths: NodeDirs,
  about: string | undefined,
  path: string,
): Promise<CommandResult> {
  const where = locateNode(paths);
  const others = otherNodes(where);
  const answer = await whyOf(where, about);
  const { explanation, readable } = answer;
  const atMs = explanation.decision.wallMs;
  const { fromMs, untilMs } = spanAround(answer, BUNDLE_MS, BUNDLE_MS);
  const { rows } = await queryJournal(where, { fromMs, untilMs, limit: ROWS_LIMIT });
  // Each half is requested separately, because a reply is limited in size and a busy host sends only its newest
  // decisions.
  const before = await peerLogs(where, others, { fromMs, untilMs: atMs });
  const after = await peerLogs(where, others, { fromMs: atMs + 1, untilMs });
  const versions = await versionsOf(where, others);
  const hosts = [
    {
      node: where.nodeId,
      version: QUORATE_VERSION,
      problem: null,
      decisions: rows,
    },
    ...before.map(({ node, decisions, problem }, index) => ({
      node,
      version: versions.get(node) ?? null,
      problem: problem ?? after[index]?.problem ?? null,
      decisions: [...decisions, ...(after[index]?.decisions ?? [])],
    })),
  ];
  const { clusterName: cluster, nodeId: madeBy } = where;
  const configuration = runningText(where.stateDir);
  const bytes = writeBundle(path, { cluster, madeAtMs: Date.now(), madeBy, atMs, configuration, hosts });
  const silent = hosts.flatMap(({ node, problem }) => (problem === null ? [] : [{ node, why: problem }]));
  const text = [
    `${path}: what ${hosts.length - silent.length} of ${hosts.length} hosts decided around ${day(atMs)} ${clock(atMs)}, ${Math.ceil(bytes / 1024)} KB.`,
    ...silent.map(({ node, why }) => `  missing: ${readable.host(node)}: ${readable.text(why)}`),
    "It contains names and addresses of hosts and VMs, but no keys or passwords.",
    `To read it, on any computer with Quorate: quorate why --bundle ${quotedForShell(basename(path))}`,
  ];
  return { json: { path, bytes, atMs, missing: silent }, text: `${text.join("\n")}\n` };
}

/** A blackout or a shutdown may have begun, and may end, long before and after the decision that is explained. */
function spanAround({ explanation, extent }: WhyAnswer, beforeMs: number, afterMs: number) {
  const atMs = explanation.decision.wallMs;
  const kind = explanation.cause?.kind;
  if (kind !== "blackout" && kind !== "shutdown") return { fromMs: atMs - beforeMs, untilMs: atMs + afterMs };
  return { fromMs: (extent.beganAtMs ?? atMs) - beforeMs, untilMs: (extent.endedAtMs ?? atMs) + afterMs };
}

/** Returns the Quorate version of each of these nodes, or an empty map if the bus is unreachable. */
async function versionsOf(
  where: ReturnType<typeof locateNode>,
  nodes: readonly NodeId[],
): Promise<Map<NodeId, string | null>> {
  const bus = await openBus(where).catch(() => null);
  if (bus === null) return new Map();
  try {
    return new Map((await hostVersions(bus, nodes)).map(({ node, version }) => [node, version]));
  } finally {
    await bus.close();
  }
}

function weightOf({ service, code, event }: Decision): DecisionWeight {
  return decisionWeight(service, code, event);
}
