import type { LoopDeps } from "@quorate/contracts";

interface Due {
  readonly atUs: number;
  readonly wake: () => void;
}

/** Shares one timer among several loops. */
export class SharedWake {
  readonly #deps: LoopDeps;
  readonly #due = new Map<string, Due>();

  constructor(deps: LoopDeps) {
    this.#deps = deps;
  }

  /** Schedules `wake` for one loop, and replaces that loop's previous wake-up. */
  after(owner: string, delayUs: number, wake: () => void): void {
    this.#due.set(owner, { atUs: this.#deps.nowUs() + delayUs, wake });
    this.#arm();
  }

  #arm(): void {
    const atUs = Math.min(...[...this.#due.values()].map((due) => due.atUs));
    if (Number.isFinite(atUs))
      this.#deps.wakeAfter(Math.max(0, atUs - this.#deps.nowUs()), () => this.#fire());
  }

  #fire(): void {
    const nowUs = this.#deps.nowUs();
    const expired = [...this.#due].filter(([, { atUs }]) => atUs <= nowUs);
    for (const [owner] of expired) this.#due.delete(owner);
    for (const [, { wake }] of expired) wake();
    this.#arm();
  }
}
