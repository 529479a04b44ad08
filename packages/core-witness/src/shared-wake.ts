import type { LoopWorld } from "@quorate/contracts";

interface Due {
  readonly atUs: number;
  readonly wake: () => void;
}

/** Shares one timer among several loops. */
export class SharedWake {
  readonly #world: LoopWorld;
  readonly #due = new Map<string, Due>();

  constructor(world: LoopWorld) {
    this.#world = world;
  }

  /** Schedules `wake` for one loop, and replaces that loop's previous wake-up. */
  after(who: string, delayUs: number, wake: () => void): void {
    this.#due.set(who, { atUs: this.#world.nowUs() + delayUs, wake });
    this.#arm();
  }

  #arm(): void {
    const atUs = Math.min(...[...this.#due.values()].map((due) => due.atUs));
    if (Number.isFinite(atUs))
      this.#world.wakeAfter(Math.max(0, atUs - this.#world.nowUs()), () => this.#ring());
  }

  #ring(): void {
    const nowUs = this.#world.nowUs();
    const ripe = [...this.#due].filter(([, { atUs }]) => atUs <= nowUs);
    for (const [who] of ripe) this.#due.delete(who);
    for (const [, { wake }] of ripe) wake();
    this.#arm();
  }
}
