import type { Simulation } from "./simulation.ts";

interface End {
  link: unknown;
  noticeBreak(link: unknown): void;
}

/** One TCP connection. An end belongs to it until it notices a break, so the two ends can disagree. */
export class Link<Side extends End> {
  #isCut = false;
  readonly #sim: Simulation;
  readonly #ends: readonly [Side, Side];
  readonly #messages: { to: Side; deliver: (to: Side) => void }[] = [];

  constructor(sim: Simulation, ends: readonly [Side, Side]) {
    this.#sim = sim;
    this.#ends = ends;
  }

  get isIntact(): boolean {
    return !this.#isCut && this.#ends.every(({ link }) => link === this);
  }

  peerOf(side: Side): Side {
    return this.#ends[this.#ends[0] === side ? 1 : 0];
  }

  /** The network drops everything, including what is already on its way. Each end notices at its own time. */
  cut(): void {
    if (this.#isCut) return;
    this.#isCut = true;
    for (const end of this.#ends) end.noticeBreak(this);
  }

  /** Messages arrive in the order in which they were sent. */
  send(from: Side, deliver: (to: Side) => void): void {
    this.#messages.push({ to: this.peerOf(from), deliver });
    this.#sim.after(this.#sim.delayUs() >> 2, () => this.#deliverNext());
  }

  /** Delivers everything, before an exchange that the model treats as atomic. */
  flush(): void {
    while (this.#messages.length > 0) this.#deliverNext();
  }

  #deliverNext(): void {
    const message = this.#messages.shift();
    if (message?.to.link === this && !this.#isCut) message.deliver(message.to);
  }
}
