import type { Hypervisor } from "../hypervisor/hypervisor.ts";

/** The table's running domains. While nothing changes, a read costs one stat for each. */
export class LiveDomains {
  readonly #hypervisor: Pick<Hypervisor, "live" | "liveStamp">;
  readonly #dumps = new Map<string, { stamp: string | null; xml: string; revision: number }>();
  #revisions: ReadonlyMap<string, number> | undefined;
  #lastRevision = 0;

  constructor(hypervisor: Pick<Hypervisor, "live" | "liveStamp">) {
    this.#hypervisor = hypervisor;
  }

  get revisions(): ReadonlyMap<string, number> {
    this.#revisions ??= new Map([...this.#dumps].map(([name, { revision }]) => [name, revision]));
    return this.#revisions;
  }

  xmlOf(name: string): string | undefined {
    return this.#dumps.get(name)?.xml;
  }

  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#dumps.keys()) if (!names.has(name)) this.#take(name, null, undefined);
  }

  /** Calls may overlap: an older XML comes with its older stamp, so the next read replaces it. */
  async read(names: readonly string[]): Promise<void> {
    const changed = new Map<string, string | null>();
    for (const name of names) {
      const stamp = await this.#hypervisor.liveStamp(name);
      if (stamp === null || stamp !== this.#dumps.get(name)?.stamp) changed.set(name, stamp);
    }
    if (changed.size === 0) return;
    const found = await this.#hypervisor.live([...changed.keys()]);
    const texts = new Map(found.map(({ name, xml }) => [name, xml]));
    for (const [name, stamp] of changed) this.#take(name, stamp, texts.get(name));
  }

  #take(name: string, stamp: string | null, xml: string | undefined): void {
    const known = this.#dumps.get(name);
    if (known !== undefined) known.stamp = stamp;
    if (known?.xml === xml) return;
    this.#revisions = undefined;
    if (xml === undefined) this.#dumps.delete(name);
    else this.#dumps.set(name, { stamp, xml, revision: (this.#lastRevision += 1) });
  }
}
