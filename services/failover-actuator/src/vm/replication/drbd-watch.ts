import type { Reason } from "@quorate/contracts";

const RECHECK_MS = 30_000;

/**
 * Finds out whether this host could attach its copies again. An upgrade inherits attached ones, so that a lack would
 * otherwise show only after the next boot.
 */
export class DrbdWatch {
  readonly #findLacks: () => Promise<string[]>;
  #lacks: readonly string[] = [];
  #checkAtMs = 0;

  constructor(findLacks: () => Promise<string[]>) {
    this.#findLacks = findLacks;
  }

  get problems(): Reason[] {
    if (this.#lacks.length === 0) return [];
    const message = `This host could not attach its copies of replicated disks after a boot. ${this.#lacks.join(" ")}`;
    return [{ code: "TOOL_MISSING", message, facts: { subject: "drbd" } }];
  }

  /** Checks once, and then only for as long as something is lacking. Throws QuorateError. */
  async refresh(hasCopies: boolean, nowMs = performance.now()): Promise<void> {
    if (!hasCopies) [this.#lacks, this.#checkAtMs] = [[], 0];
    if (!hasCopies || nowMs < this.#checkAtMs) return;
    this.#checkAtMs = nowMs + RECHECK_MS;
    this.#lacks = await this.#findLacks();
    if (this.#lacks.length === 0) this.#checkAtMs = Number.POSITIVE_INFINITY;
  }
}
