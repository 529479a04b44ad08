import type { Drbd } from "@quorate/host";

/** Divides a host's bandwidth among the resyncs that it receives. DRBD itself limits only each volume. */
export class ResyncLimits {
  readonly #resources: Pick<Drbd["resources"], "limitResync">;
  /** The KiB/s that each running resync has been given. */
  readonly #given = new Map<string, number>();
  #isBusy = false;

  constructor(resources: Pick<Drbd["resources"], "limitResync">) {
    this.#resources = resources;
  }

  /** Called after each inspection, and those repeat while a resync runs. */
  follow(copies: readonly { replication: string; resync: string | null }[], mibPerS: number): void {
    const ids = copies.flatMap(({ replication, resync }) => (resync === "target" ? replication : []));
    for (const id of this.#given.keys()) if (!ids.includes(id)) this.#given.delete(id);
    if (!this.#isBusy) void this.#give(ids, Math.floor((mibPerS * 1024) / ids.length));
  }

  async #give(ids: readonly string[], kibPerS: number): Promise<void> {
    this.#isBusy = true;
    // It fails if the disk has just failed, which the inspection reports.
    for (const id of ids.filter((each) => this.#given.get(each) !== kibPerS))
      await this.#resources.limitResync(id, kibPerS).then(
        () => this.#given.set(id, kibPerS),
        () => null,
      );
    this.#isBusy = false;
  }
}
