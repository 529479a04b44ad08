import { type Decision, type NodeId, QuorateError } from "@quorate/contracts";
import { asRows, inOrder } from "@quorate/journal-file";
import type { Bus } from "@quorate/runtime";
import { ASK_LIMIT_MS, openBus } from "../bus-client.ts";
import type { Journal } from "./journal.ts";

/** If a host's clock is off by more than this, the request is repeated with a corrected time span. */
const CLOCK_OFFSET_LIMIT_MS = 30_000;

/** The number of parallel requests is limited, because each answer may be several megabytes. */
const MAX_PARALLEL = 8;

export interface PeerLog {
  node: NodeId;
  /** The host's decisions, with times converted to the local clock. */
  decisions: Decision[];
  /** Why the host could not be asked, or null if it answered. */
  problem: string | null;
}

export interface TimeSpan {
  fromMs: number;
  untilMs: number;
}

export function asJournal({ node, decisions }: PeerLog): Journal {
  return { node, rows: inOrder(asRows(decisions, [])) };
}

/** Fetches these hosts' journals for the time span. An unreachable host yields a `problem` instead of an error. */
export async function peerLogs(
  where: { nodeId: NodeId; clusterName: string; runDir: string },
  nodes: readonly NodeId[],
  span: TimeSpan,
): Promise<PeerLog[]> {
  if (nodes.length === 0) return [];
  try {
    const bus = await openBus(where);
    try {
      const logs: PeerLog[] = [];
      for (let from = 0; from < nodes.length; from += MAX_PARALLEL) {
        const some = nodes.slice(from, from + MAX_PARALLEL);
        logs.push(...(await Promise.all(some.map((node) => peerLog(bus, node, span)))));
      }
      return logs;
    } finally {
      await bus.close();
    }
  } catch (error) {
    return nodes.map((node) => silent(node, error));
  }
}

/** Fetches one host's journal for the time span. An unreachable host yields a `problem` instead of an error. */
export async function peerLog(bus: Bus, node: NodeId, span: TimeSpan): Promise<PeerLog> {
  try {
    const first = await decisionsOf(bus, node, span, 0);
    const isFar = Math.abs(first.aheadMs) > CLOCK_OFFSET_LIMIT_MS;
    const { aheadMs, decisions } = isFar ? await decisionsOf(bus, node, span, first.aheadMs) : first;
    const dated = decisions.map((decision) => ({ ...decision, wallMs: decision.wallMs - aheadMs }));
    return { node, decisions: dated, problem: null };
  } catch (error) {
    return silent(node, error);
  }
}

/** `aheadMs` is the current estimate of how far that host's clock is ahead of the local one. */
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
  // An offset within the round trip is noise. Applying it would make each asking host compute different times.
  const isSameClock = answer.nowMs >= askedMs && answer.nowMs <= answeredMs;
  const midwayMs = (askedMs + answeredMs) / 2;
  return { aheadMs: isSameClock ? 0 : Math.round(answer.nowMs - midwayMs), decisions: answer.decisions };
}

function silent(node: NodeId, error: unknown): PeerLog {
  if (!(error instanceof QuorateError)) throw error;
  return { node, decisions: [], problem: error.message };
}
