import type { Replication } from "@quorate/contracts";
import type { Simulation } from "./simulation.ts";

/** The cluster's record of one replication. */
export class Store {
  /** Counts the outages that are in progress. */
  outages = 0;
  /** While this is a list, each commit is reported as failed, and is added to it so that it can be stored later. */
  withheld: (() => void)[] | null = null;
  latest: Replication;
  readonly #history: Replication[];
  readonly #sim: Simulation;
  readonly #publish: () => void;

  constructor(sim: Simulation, first: Replication, publish: () => void) {
    this.#sim = sim;
    this.latest = first;
    this.#history = [first];
    this.#publish = publish;
  }

  /** Compare-and-swap. */
  commit(before: Replication, record: Replication): boolean {
    if (before.epoch !== this.latest.epoch) return false;
    this.latest = record;
    this.#history.push(record);
    this.#sim.log?.push(`${this.#sim.time} stored ${describeRecord(record)}`);
    this.#publish();
    return true;
  }

  /** Any record that was ever committed, as a deposed master may serve it. Recent ones are more likely. */
  staleRecord(): Replication {
    return this.#sim.pick(this.#sim.chance(0.5) ? this.#history.slice(-4) : this.#history) ?? this.latest;
  }
}

export function describeRecord({ epoch, copies, replacement, end }: Replication): string {
  const listed = copies.map(
    ({ id, node, stage, isCurrent, stamp }) => `[${id} on ${node} ${isCurrent ? "current" : stage} ${stamp}]`,
  );
  return `epoch ${epoch} ${listed.join(" ")} ${replacement === undefined ? "" : `keep ${replacement.keep}`} ${end ?? ""}`;
}
