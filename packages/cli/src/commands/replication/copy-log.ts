import { copyPredicate, type VmLine } from "@quorate/queries";

const PROGRESS_EVERY_MS = 5000;

/** Converts the polled copies of one VM into output lines, and notes when they last made progress. */
export class CopyLog {
  readonly #copies = new Map<number, { text: string; state: string | null; atMs: number }>();
  readonly #failures = new Map<number, string | undefined>();
  /** The highest percentage of each copy in each state. A copy that alternates between two states makes no progress. */
  readonly #reached = new Map<string, number>();
  #progressAtMs: number;

  constructor(nowMs: number) {
    this.#progressAtMs = nowMs;
  }

  idleMs(nowMs: number): number {
    return nowMs - this.#progressAtMs;
  }

  /** Returns the lines that are new. */
  lines({ vm, replication }: VmLine, nowMs: number): string[] {
    const lines = [];
    for (const copy of replication?.copies ?? []) {
      const { node, state, percent = 0, failure } = copy;
      const key = `${node} ${copy.paths[0]} ${state}`;
      if (percent > (this.#reached.get(key) ?? -1)) {
        this.#reached.set(key, percent);
        this.#progressAtMs = nowMs;
      }
      const text = copyPredicate(copy);
      const last = this.#copies.get(node);
      // A host needs a moment to report a new copy, which is no news.
      const isNews = last === undefined ? state !== null : last.text !== text;
      if (isNews && (last?.state !== state || nowMs - last.atMs >= PROGRESS_EVERY_MS)) {
        lines.push(`${vm}: the copy on node ${node} ${text}`);
        this.#copies.set(node, { text, state, atMs: nowMs });
      }
      if (failure !== undefined && failure !== this.#failures.get(node)) {
        lines.push(`${vm}: error on node ${node}: ${failure}`);
        this.#failures.set(node, failure);
      }
    }
    return lines;
  }
}
