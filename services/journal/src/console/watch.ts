import {
  ask,
  locateNode,
  vmList,
  type VmList,
  openBus,
  type Places,
  type Status,
  statusOf,
} from "@quorate/answers";
import { EVENT_DOMAINS, EventEnvelopeSchema, eventSubject, type NodeId } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** As often as `quorate status --watch`; sooner when something was decided. */
const LOOK_EVERY_MS = 1000;
/** What is decided together is shown together. */
const GATHER_MS = 100;
/** One that waits for a master who has just died is overtaken by the next: that knows the new one. */
const LOOKS_AT_ONCE = 4;
/** Who comes back after a cut finds everything as it was. */
const LINGER_MS = 30_000;

export interface Picture {
  status: Status;
  /** Null where no machine is under care, or nobody says. */
  machines: VmList | null;
}

export interface Onlooker {
  see(picture: Picture): void;
  /** Another node, or this one, says that something happened there. */
  hear(node: NodeId): void;
}

/**
 * Looks at this node as the commands do, for as long as somebody looks at the console, and once for all of them. Nobody
 * there: no bus, no timer, no work.
 */
export class Watch {
  readonly #places: Places;
  readonly #onlookers = new Set<Onlooker>();
  #bus: Bus | null = null;
  #opening: Promise<Bus | null> | null = null;
  #looking: Promise<Picture> | null = null;
  #next: NodeJS.Timeout | undefined;
  #nextAtMs = 0;
  #underWay = 0;
  #begun = 0;
  #told = 0;
  #leaving: NodeJS.Timeout | undefined;
  #closed = false;
  #whenEmpty: () => void = () => undefined;

  constructor(places: Places) {
    this.#places = places;
  }

  /** Answers how to leave. */
  join(onlooker: Onlooker): () => void {
    this.#onlookers.add(onlooker);
    this.#schedule(0);
    return () => {
      this.#onlookers.delete(onlooker);
      this.#leaveSoon();
    };
  }

  /** When nobody has looked for a while. */
  onEmpty(then: () => void): void {
    this.#whenEmpty = then;
  }

  /** Something was decided on this node. */
  nudge(): void {
    this.#schedule(GATHER_MS);
  }

  /** What is now; those who ask at the same time get the same answer. */
  look(): Promise<Picture> {
    this.#looking ??= this.#lookNow().finally(() => {
      this.#looking = null;
    });
    return this.#looking;
  }

  /** The node's bus, kept open while it is used; null while its server is away. */
  async bus(): Promise<Bus | null> {
    this.#leaveSoon();
    if (this.#bus !== null) return this.#bus.connected ? this.#bus : null;
    this.#opening ??= this.#open().finally(() => {
      this.#opening = null;
    });
    return this.#opening;
  }

  async close(): Promise<void> {
    this.#closed = true;
    clearTimeout(this.#next);
    clearTimeout(this.#leaving);
    await this.#drop();
  }

  async #open(): Promise<Bus | null> {
    const where = locateNode(this.#places);
    const bus = await openBus(where, "console").catch(() => null);
    if (bus === null) return null;
    if (this.#closed) {
      await bus.close();
      return null;
    }
    this.#bus = bus;
    for (const domain of EVENT_DOMAINS) {
      const subject = eventSubject(where.clusterName, "*", domain, "*");
      bus.subscribe(subject, EventEnvelopeSchema, ({ nodeid }) => {
        for (const onlooker of this.#onlookers) onlooker.hear(Number(nodeid));
        this.#schedule(GATHER_MS);
      });
    }
    return bus;
  }

  async #lookNow(): Promise<Picture> {
    const snapshot = await ask(await this.bus(), locateNode(this.#places));
    const around = snapshot.machines?.value ?? null;
    return { status: statusOf(snapshot), machines: around === null ? null : vmList(around) };
  }

  /** The sooner of this and what is planned already. */
  #schedule(afterMs: number): void {
    if (this.#closed || this.#onlookers.size === 0) return;
    const atMs = performance.now() + afterMs;
    if (this.#next !== undefined && this.#nextAtMs <= atMs) return;
    clearTimeout(this.#next);
    this.#nextAtMs = atMs;
    this.#next = setTimeout(() => void this.#tell(), afterMs);
  }

  async #tell(): Promise<void> {
    this.#next = undefined;
    if (this.#underWay < LOOKS_AT_ONCE) {
      this.#underWay += 1;
      this.#begun += 1;
      const number = this.#begun;
      try {
        const picture = await this.#lookNow();
        if (number > this.#told) {
          this.#told = number;
          for (const onlooker of this.#onlookers) onlooker.see(picture);
        }
      } catch {
        // The node is being made anew, or is gone: who looks sees that nothing comes.
      }
      this.#underWay -= 1;
    }
    this.#schedule(LOOK_EVERY_MS);
  }

  #leaveSoon(): void {
    clearTimeout(this.#leaving);
    this.#leaving = setTimeout(() => {
      if (this.#onlookers.size > 0) return;
      this.#whenEmpty();
      void this.#drop();
    }, LINGER_MS);
    this.#leaving.unref();
  }

  async #drop(): Promise<void> {
    const bus = this.#bus;
    this.#bus = null;
    await bus?.close();
  }
}
