import { join } from "node:path";
import { peerLog } from "@quorate/queries";
import { type Decision, JOURNAL_FILE, type NodeId } from "@quorate/contracts";
import { readJournal } from "@quorate/journal-file";
import { Timeline, type TimelineUpdate } from "./timeline.ts";
import type { ClusterPoller } from "./poller.ts";

/** How many of this node's rows are loaded when the first client connects. */
const OWN_ROWS = 1000;
/** How far back the other nodes' journals are read. Each may send megabytes, so a large cluster gets a shorter time. */
const PEER_HISTORY_MS = { small: 7 * 24 * 3_600_000, large: 3_600_000 };
const SMALL_CLUSTER_MAX_HOSTS = 12;
/** A burst of events from one host within this time causes only one fetch. */
const BATCH_DELAY_MS = 300;
/** A node that did not answer is asked again after this time, or when it publishes an event. */
const RETRY_MS = 10_000;
/**
 * Fetches overlap, because clocks differ and because a decision that was buffered arrives with an earlier timestamp.
 */
const OVERLAP_MS = 5000;

/**
 * Collects the decisions of all hosts. This node's arrive as they are made, and a peer's are fetched when it publishes
 * an event.
 */
export class History {
  readonly #poller: ClusterPoller;
  readonly #own: { nodeId: NodeId; stateDir: string };
  readonly #emit: (update: TimelineUpdate) => void;
  readonly #fetchedUntilMs = new Map<NodeId, number>();
  readonly #failedMs = new Map<NodeId, number>();
  readonly #fetchTimers = new Map<NodeId, NodeJS.Timeout>();
  #peerHistoryMs = PEER_HISTORY_MS.large;
  timeline: Timeline | null = null;

  constructor(
    poller: ClusterPoller,
    own: { nodeId: NodeId; stateDir: string },
    emit: (update: TimelineUpdate) => void,
  ) {
    this.#poller = poller;
    this.#own = own;
    this.#emit = emit;
  }

  /** Starts collecting, when a client connects. */
  start(): Timeline {
    if (this.timeline !== null) return this.timeline;
    const timeline = new Timeline();
    this.timeline = timeline;
    try {
      const path = join(this.#own.stateDir, JOURNAL_FILE);
      timeline.add(readJournal(path, { limit: OWN_ROWS, notableOnly: true }));
    } catch {
      // The journal is damaged or does not exist yet. New decisions are still delivered.
    }
    return timeline;
  }

  /** Stops collecting and discards the timeline, when no client is left. */
  stop(): void {
    this.timeline = null;
    this.#fetchedUntilMs.clear();
    for (const timer of this.#fetchTimers.values()) clearTimeout(timer);
    this.#fetchTimers.clear();
  }

  add(decisions: readonly Decision[]): void {
    const update = this.timeline?.add(decisions);
    if (update !== undefined && update.rows.length > 0) this.#emit(update);
  }

  /** Schedules a fetch of a peer's decisions, after an event from it or for the first time. */
  scheduleFetch(node: NodeId): void {
    if (this.timeline === null || node === this.#own.nodeId || this.#fetchTimers.has(node)) return;
    const later = () => {
      this.#fetchTimers.delete(node);
      void this.#fetchNow(node);
    };
    this.#fetchTimers.set(node, setTimeout(later, BATCH_DELAY_MS));
  }

  /** Schedules a fetch for each of these nodes whose decisions have not been fetched yet. */
  fetchNew(nodes: readonly NodeId[]): void {
    this.#peerHistoryMs = PEER_HISTORY_MS[nodes.length <= SMALL_CLUSTER_MAX_HOSTS ? "small" : "large"];
    const isDue = (node: NodeId) => (this.#failedMs.get(node) ?? 0) < Date.now() - RETRY_MS;
    for (const node of nodes) {
      if (!this.#fetchedUntilMs.has(node) && isDue(node)) this.scheduleFetch(node);
    }
  }

  async #fetchNow(node: NodeId): Promise<void> {
    // The node may be shutting down, and may already have removed the bus credentials.
    const bus = await this.#poller.bus().catch(() => null);
    if (bus === null) return;
    const nowMs = Date.now();
    const fromMs = this.#fetchedUntilMs.get(node) ?? nowMs - this.#peerHistoryMs;
    const { decisions, problem } = await peerLog(bus, node, { fromMs, untilMs: nowMs + OVERLAP_MS });
    if (problem !== null) {
      this.#failedMs.set(node, nowMs);
      return;
    }
    this.#fetchedUntilMs.set(node, nowMs - OVERLAP_MS);
    this.add(decisions);
  }
}
