import { remainingMsOf, type Sample, withSample } from "@quorate/core-vm";

/** Estimates how long each resync to this host still takes. */
export class ResyncTimes {
  #samples = new Map<string, readonly Sample[]>();

  /** Called after each inspection. Only the target of a resync has `missingBytes`. */
  follow(copies: readonly { replication: string; missingBytes?: number }[], atMs: number): void {
    this.#samples = new Map(
      copies.flatMap(({ replication: id, missingBytes }) =>
        missingBytes === undefined
          ? []
          : [[id, withSample(this.#samples.get(id) ?? [], { atMs, missingBytes })] as const],
      ),
    );
  }

  remainingMs(replication: string): number | undefined {
    return remainingMsOf(this.#samples.get(replication) ?? []);
  }
}
