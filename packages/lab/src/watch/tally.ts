/**
 * Summarizes the captured frames of one window of time.
 *
 * A silence is the time between two answers of one kind, or between an answer and an edge of the window.
 *
 * A host holds a cluster address from the first to the last answer of a run, which is a sequence of answers at most
 * `holdMs` apart. Every host is probed directly in each probe interval, so a holder answers in each.
 *
 * dual_ms is the time during which two hosts held the same address: the sum of the overlaps of their runs, each rounded
 * up to a whole millisecond. An answer from B between two answers of one run of A counts as at least 1 ms. A's last
 * answer just before B's first does not count. Only an overlap shorter than the probe interval can be missed.
 */

import { type Silence, SilenceMeter } from "./silence.ts";

export const REACH_KINDS = ["icmp", "tcp", "arp", "http"] as const;
/** `http` is answered by the service, and the others by the kernel. */
export type ReachKind = (typeof REACH_KINDS)[number];

export type Overlap = { vip: string; hosts: [number, number]; fromMs: number; toMs: number };

export type TallyReport = {
  fromMs: number;
  toMs: number;
  silence: Record<ReachKind, Silence>;
  dualMs: number;
  overlaps: Overlap[];
  /** The worst delay in sending a probe. A silence no longer than this is measurement noise. */
  latenessMs: number;
  /** The computer's longest stall in the window, or null if no stall detector ran. */
  stalledMs: number | null;
  /** The hosts that held the address, in chronological order. */
  holders: HolderRun[];
};

export type HolderRun = { host: number; vip: string; fromMs: number; toMs: number };

export type TallyOptions = { fromMs: number; holdMs: number };

export class Tally {
  readonly #options: TallyOptions;
  readonly #silence: Map<ReachKind, SilenceMeter>;
  readonly #closed: HolderRun[] = [];
  readonly #current = new Map<string, HolderRun>();
  #latenessMs = 0;
  #stalledMs: number | null = null;

  constructor(options: TallyOptions) {
    this.#options = options;
    this.#silence = new Map(REACH_KINDS.map((kind) => [kind, new SilenceMeter(options.fromMs)]));
  }

  /** Records that the client (for ARP, the observer on the bridge) received an answer of this kind. */
  reached(kind: ReachKind, atMs: number): void {
    this.#silence.get(kind)?.mark(atMs);
  }

  /** Records that a probe was sent `byMs` late. */
  late(byMs: number): void {
    this.#latenessMs = Math.max(this.#latenessMs, byMs);
  }

  /** Records that a stall detector is running. */
  markStallDetectorRunning(): void {
    this.#stalledMs ??= 0;
  }

  /** Records a stall of the computer. The part before the window is ignored. */
  recordStall(fromMs: number, toMs: number): void {
    const inWindowMs = toMs - Math.max(fromMs, this.#options.fromMs);
    this.#stalledMs = Math.max(this.#stalledMs ?? 0, inWindowMs);
  }

  /** Records that `host` sent a frame on behalf of `vip`. */
  recordHolder(host: number, vip: string, atMs: number): void {
    const key = `${host} ${vip}`;
    const run = this.#current.get(key);
    if (run !== undefined && atMs - run.toMs <= this.#options.holdMs) {
      run.toMs = Math.max(run.toMs, atMs);
      return;
    }
    if (run !== undefined) this.#closed.push(run);
    this.#current.set(key, { host, vip, fromMs: atMs, toMs: atMs });
  }

  report(toMs: number): TallyReport {
    const runs = [...this.#closed, ...this.#current.values()].sort(
      (left, right) => left.fromMs - right.fromMs || left.host - right.host,
    );
    const overlaps = overlapsOf(runs);
    const silence = (kind: ReachKind) => (this.#silence.get(kind) ?? new SilenceMeter(toMs)).report(toMs);
    return {
      fromMs: this.#options.fromMs,
      toMs,
      silence: { icmp: silence("icmp"), tcp: silence("tcp"), arp: silence("arp"), http: silence("http") },
      dualMs: overlaps.reduce((sum, overlap) => sum + wholeMs(overlap.toMs - overlap.fromMs), 0),
      overlaps,
      latenessMs: this.#latenessMs,
      stalledMs: this.#stalledMs,
      holders: runs.map((run) => ({ ...run })),
    };
  }
}

function wholeMs(durationMs: number): number {
  return Math.max(1, Math.ceil(durationMs));
}

/** `runs` must be sorted by start time. A run that begins exactly when another ends is a handover, not an overlap. */
function overlapsOf(runs: readonly HolderRun[]): Overlap[] {
  const found: Overlap[] = [];
  for (const [index, first] of runs.entries()) {
    for (let next = index + 1; next < runs.length; next += 1) {
      const second = runs[next];
      if (second === undefined || second.fromMs >= first.toMs) break;
      if (second.host === first.host || second.vip !== first.vip) continue;
      found.push({
        vip: first.vip,
        hosts: [first.host, second.host],
        fromMs: second.fromMs,
        toMs: Math.min(first.toMs, second.toMs),
      });
    }
  }
  return found;
}
