/** Scripted cases for the extension thread's loop. The unit test and the simulator's mutations both run them. */
import type { GrantLeases } from "@quorate/contracts";
import { type Extendable, GateExtender, type GateKind } from "../src/index.ts";

const MS = 1000;

/** The core has renewed until 1,600 ms under a grant of 1,000 ms, and is stalled from then on. */
class Thread {
  nowMs = 900;
  suspendedUs = 0;
  allowed: Extendable<string> | null = {
    tokenUs: 1000 * MS,
    grant: { stampUs: 1000 * MS, term: 3, generation: 1 },
    openUntilUs: 1600 * MS,
    openings: ["a"],
  };
  /** Runs while the kernel creates a permit. */
  duringPermit = () => {};
  readonly log: string[] = [];
  #timer: { atMs: number; wake(): void } | null = null;
  readonly #extender: GateExtender<Extendable<string>>;

  constructor(kind: GateKind) {
    this.#extender = new GateExtender(kind, {
      nowUs: () => this.nowMs * MS,
      wakeAfter: (delayUs, wake) => {
        this.#timer = { atMs: this.nowMs + delayUs / MS, wake };
      },
      suspendedUs: () => {
        const { suspendedUs } = this;
        this.suspendedUs = 0;
        return suspendedUs;
      },
      allowed: () => this.allowed,
      announce: ({ grant, isConfirmed }) =>
        this.log.push(`${isConfirmed ? "confirm" : "announce"} ${grant.leaseEndUs / MS}`),
      permit: (_allowed, _timeoutMs, answer) => {
        this.duringPermit();
        answer(1);
      },
      extend: (_allowed, _permit, timeoutMs, answer) => {
        this.log.push(`at ${this.nowMs} for ${timeoutMs}`);
        answer(true);
      },
    });
  }

  /** Delivers a grant whose leases end 600 ms from now. */
  grant(atMs: number, change: Partial<GrantLeases> = {}): void {
    this.runUntil(atMs);
    this.#extender.onGrant({
      stampUs: atMs * MS,
      term: 3,
      generation: 1,
      role: "master",
      masterLeaseEndUs: (atMs + 600) * MS,
      nodeLeaseEndUs: (atMs + 600) * MS,
      close: false,
      view: { term: 3, number: 1 },
      ...change,
    });
  }

  runUntil(atMs: number): void {
    for (let timer = this.#timer; timer !== null && timer.atMs <= atMs; timer = this.#timer) {
      this.#timer = null;
      this.nowMs = timer.atMs;
      timer.wake();
    }
    this.nowMs = atMs;
  }
}

const EXTENDED = "announce 1850, at 1350 for 430, confirm 1850";

/** By name: the kind of gate, the expected log, and what happens. */
const SCRIPTS: Record<string, [GateKind, string, (thread: Thread) => void]> = {
  "a late renewal is made after a tenth of the token": ["address", EXTENDED, (t) => t.grant(1250)],
  "a renewal in time leaves nothing to do": [
    "vms",
    "",
    (t) => {
      t.grant(1250);
      if (t.allowed !== null) t.allowed = { ...t.allowed, openUntilUs: 1850 * MS };
    },
  ],
  "an extension carries the lease on to the next": [
    "vms",
    `${EXTENDED}, announce 2200, at 1700 for 430, confirm 2200`,
    (t) => {
      t.grant(1250);
      t.grant(1600);
    },
  ],
  "a node lease goes on in a new term": ["vms", EXTENDED, (t) => t.grant(1250, { term: 4 })],
  "a node lease of an older term is ignored": ["vms", "", (t) => t.grant(1250, { term: 2 })],
  "a master lease of another term is not the same": ["address", "", (t) => t.grant(1250, { term: 4 })],
  "nor is one of another generation": ["address", "", (t) => t.grant(1250, { generation: 2 })],
  "a close extends nothing": ["address", "", (t) => t.grant(1250, { close: true })],
  "a stale grant extends nothing": ["vms", "", (t) => t.grant(1250, { stampUs: 1040 * MS })],
  "a lease is capped at one token": [
    "vms",
    "announce 2250, at 1350 for 830, confirm 2250",
    (t) => t.grant(1250, { nodeLeaseEndUs: 9000 * MS }),
  ],
  "a lease that has expired is not continued": ["vms", "", (t) => t.grant(1600)],
  "a lease that was withdrawn is not continued": [
    "vms",
    "",
    (t) => {
      t.grant(1100, { nodeLeaseEndUs: 0 });
      t.grant(1250);
    },
  ],
  "a lease from before a suspend is not continued": [
    "vms",
    "",
    (t) => {
      t.suspendedUs = 5000 * MS;
      t.grant(1250);
    },
  ],
  "what the core withdraws before the permit exists is not extended": [
    "vms",
    "",
    (t) => {
      t.duringPermit = () => (t.allowed = null);
      t.grant(1250);
    },
  ],
};

/** Each returns whether the rule that names it holds. */
export const CASES: Record<string, () => boolean> = Object.fromEntries(
  Object.entries(SCRIPTS).map(([name, [kind, expected, play]]) => [
    name,
    () => {
      const thread = new Thread(kind);
      play(thread);
      thread.runUntil(5000);
      return thread.log.join(", ") === expected;
    },
  ]),
);
