import { join } from "node:path";
import { peerLog } from "@quorate/answers";
import { type Decision, JOURNAL_FILE, type NodeId } from "@quorate/contracts";
import { readJournal } from "@quorate/journal-file";
import { Timeline, type Told } from "./timeline.ts";
import type { Watch } from "./watch.ts";

/** Of this node, when the first page is opened. */
const OWN_ROWS = 300;
/** Of the others: their journals are read for it. */
const OTHERS_MS = 60 * 60_000;
/** What a host tells in one go is asked for in one go. */
const GATHER_MS = 300;
/** Who did not answer is asked again after this, or when it says something. */
const RETRY_MS = 10_000;
/** Clocks differ, and what was late in a process' memory is dated earlier. */
const OVERLAP_MS = 5000;

/** The decisions of all hosts: this node's as they are made, the others' when they say that something happened. */
export class History {
  readonly #watch: Watch;
  readonly #own: { nodeId: NodeId; stateDir: string };
  readonly #tell: (told: Told) => void;
  readonly #asked = new Map<NodeId, number>();
  readonly #failedMs = new Map<NodeId, number>();
  readonly #waiting = new Map<NodeId, NodeJS.Timeout>();
  timeline: Timeline | null = null;

  constructor(watch: Watch, own: { nodeId: NodeId; stateDir: string }, tell: (told: Told) => void) {
    this.#watch = watch;
    this.#own = own;
    this.#tell = tell;
  }

  /** Somebody looks: from now on it is kept. */
  begin(): Timeline {
    if (this.timeline !== null) return this.timeline;
    const timeline = new Timeline();
    this.timeline = timeline;
    try {
      const path = join(this.#own.stateDir, JOURNAL_FILE);
      timeline.add(readJournal(path, { limit: OWN_ROWS, notableOnly: true }));
    } catch {
      // Damaged or not there yet: what comes is told all the same.
    }
    return timeline;
  }

  /** Nobody looks any more. */
  end(): void {
    this.timeline = null;
    this.#asked.clear();
    for (const timer of this.#waiting.values()) clearTimeout(timer);
    this.#waiting.clear();
  }

  take(decisions: readonly Decision[]): void {
    const told = this.timeline?.add(decisions);
    if (told !== undefined && told.rows.length > 0) this.#tell(told);
  }

  /** Something happened on that node, or it is to be asked for the first time. */
  ask(node: NodeId): void {
    if (this.timeline === null || node === this.#own.nodeId || this.#waiting.has(node)) return;
    const later = () => {
      this.#waiting.delete(node);
      void this.#askNow(node);
    };
    this.#waiting.set(node, setTimeout(later, GATHER_MS));
  }

  /** Of these, whom nobody has asked yet. */
  askNew(nodes: readonly NodeId[]): void {
    const isDue = (node: NodeId) => (this.#failedMs.get(node) ?? 0) < Date.now() - RETRY_MS;
    for (const node of nodes) {
      if (!this.#asked.has(node) && isDue(node)) this.ask(node);
    }
  }

  async #askNow(node: NodeId): Promise<void> {
    // The node may be on its way down, without the files that say where its bus is.
    const bus = await this.#watch.bus().catch(() => null);
    if (bus === null) return;
    const nowMs = Date.now();
    const fromMs = this.#asked.get(node) ?? nowMs - OTHERS_MS;
    const { decisions, problem } = await peerLog(bus, node, { fromMs, untilMs: nowMs + OVERLAP_MS });
    if (problem !== null) {
      this.#failedMs.set(node, nowMs);
      return;
    }
    this.#asked.set(node, nowMs - OVERLAP_MS);
    this.take(decisions);
  }
}
