import { type Decision, type NodeId, QuorateError } from "@quorate/contracts";
import { asRows, inOrder } from "@quorate/journal-file";
import type { Bus } from "@quorate/runtime";
import { ASK_LIMIT_MS, openBus } from "../bus-client.ts";
import { accountOf } from "./accounts.ts";
import type { Account } from "./form.ts";
import type { Journal } from "./journal.ts";

/** Clocks that differ by more are asked again for the right time. */
const CLOCK_MS = 30_000;

/** Each may answer with some megabytes. */
const AT_ONCE = 8;

export interface PeerLog {
  node: NodeId;
  /** Dated by the clock of this host. */
  decisions: Decision[];
  /** Why it could not be asked; null when it could. */
  problem: string | null;
}

export interface TimeSpan {
  fromMs: number;
  untilMs: number;
}

export function asJournal({ node, decisions }: PeerLog): Journal {
  return { node, rows: inOrder(asRows(decisions, [])) };
}

export function accountsOf(told: readonly PeerLog[], sinceMs: number): Account[] {
  return told.map(({ node, decisions, problem }) =>
    problem === null ? accountOf(node, decisions, sinceMs) : { node, sentence: null, cause: null, problem },
  );
}

/** What these hosts' own journals have of that time. Never throws. */
export async function peerLogs(
  where: { nodeId: NodeId; clusterName: string; runDir: string },
  nodes: readonly NodeId[],
  span: TimeSpan,
): Promise<PeerLog[]> {
  if (nodes.length === 0) return [];
  try {
    const bus = await openBus(where);
    try {
      const told: PeerLog[] = [];
      for (let from = 0; from < nodes.length; from += AT_ONCE) {
        const some = nodes.slice(from, from + AT_ONCE);
        told.push(...(await Promise.all(some.map((node) => peerLog(bus, node, span)))));
      }
      return told;
    } finally {
      await bus.close();
    }
  } catch (error) {
    return nodes.map((node) => silent(node, error));
  }
}

/** What that host's own journal has of that time. Never throws. */
export async function peerLog(bus: Bus, node: NodeId, span: TimeSpan): Promise<PeerLog> {
  try {
    const first = await decisionsOf(bus, node, span, 0);
    const isFar = Math.abs(first.aheadMs) > CLOCK_MS;
    const { aheadMs, decisions } = isFar ? await decisionsOf(bus, node, span, first.aheadMs) : first;
    const dated = decisions.map((decision) => ({ ...decision, wallMs: decision.wallMs - aheadMs }));
    return { node, decisions: dated, problem: null };
  } catch (error) {
    return silent(node, error);
  }
}

/** `aheadMs`: by how much that host's clock is ahead of this one's, as far as it is known. */
async function decisionsOf(
  bus: Bus,
  node: NodeId,
  { fromMs, untilMs }: TimeSpan,
  aheadMs: number,
): Promise<{ aheadMs: number; decisions: Decision[] }> {
  const askedMs = Date.now();
  const range = { fromMs: fromMs + aheadMs, untilMs: untilMs + aheadMs };
  const answer = await bus.request("config-distributor", "decisions", node, range, ASK_LIMIT_MS);
  const answeredMs = Date.now();
  // A difference within the round trip is noise, and would make every host that asks arrive at other times.
  const isSameClock = answer.nowMs >= askedMs && answer.nowMs <= answeredMs;
  const midwayMs = (askedMs + answeredMs) / 2;
  return { aheadMs: isSameClock ? 0 : Math.round(answer.nowMs - midwayMs), decisions: answer.decisions };
}

function silent(node: NodeId, error: unknown): PeerLog {
  if (!(error instanceof QuorateError)) throw error;
  return { node, decisions: [], problem: error.message };
}
