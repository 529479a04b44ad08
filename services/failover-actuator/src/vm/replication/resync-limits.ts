import type { Drbd } from "@quorate/host";

interface Copy {
  readonly replication: string;
  readonly resync: string | null;
  readonly targetVolumes?: number;
}

/** Divides a host's bandwidth among the volumes that receive a resync. DRBD itself limits only each volume. */
export class ResyncLimits {
  readonly #resources: Pick<Drbd["resources"], "limitResync">;
  /** The KiB/s that the volumes of each running resync have been given. */
  readonly #given = new Map<string, number>();
  #isBusy = false;

  constructor(resources: Pick<Drbd["resources"], "limitResync">) {
    this.#resources = resources;
  }

  /** Called after each inspection, and those repeat while a resync runs. */
  follow(copies: readonly Copy[], mibPerS: number): void {
    const targets = copies.filter(({ resync }) => resync === "target");
    const ids = targets.map(({ replication }) => replication);
    const volumes = targets.reduce((sum, { targetVolumes = 1 }) => sum + targetVolumes, 0);
    for (const id of this.#given.keys()) if (!ids.includes(id)) this.#given.delete(id);
    if (!this.#isBusy) void this.#give(ids, Math.floor((mibPerS * 1024) / volumes));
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
