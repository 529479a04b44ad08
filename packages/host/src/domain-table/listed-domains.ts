import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { ListedDomain, SeenDefinition, SeenDomain } from "@quorate/contracts";
import { definitionDigest } from "../definition/definition-digest.ts";
import type { Hypervisor } from "../hypervisor/hypervisor.ts";
import { hasOwnUser } from "../persistent/persistent-definition.ts";
import { type DomainStamps, readDomainStamps } from "./domain-stamps.ts";

interface Dump {
  readonly stamp: string | null;
  readonly xml: string;
  readonly seen: SeenDefinition;
}

/** The table's list of domains, with the persistent definitions of the managed ones. */
export class ListedDomains {
  readonly #hypervisor: Pick<Hypervisor, "domains" | "persistentXml">;
  #all: readonly SeenDomain[] | null = null;
  #dumps = new Map<string, Dump>();
  /** What the last read was made for. */
  #basis: readonly unknown[] = [];
  #invalidations = 0;
  /** The definitions that may have changed without their file, by UUID. */
  readonly #doubted = new Map<string, { readonly wasRefused: boolean }>();

  constructor(hypervisor: Pick<Hypervisor, "domains" | "persistentXml">) {
    this.#hypervisor = hypervisor;
  }

  get all(): readonly SeenDomain[] | null {
    return this.#all;
  }

  xmlOf(uuid: string): string | undefined {
    return this.#dumps.get(uuid)?.xml;
  }

  /** Makes the next read ask libvirt, whatever the stamps say. */
  invalidate(uuid?: string, wasRefused = false): void {
    this.#invalidations += 1;
    if (uuid !== undefined)
      this.#doubted.set(uuid, { wasRefused: wasRefused || this.#doubted.get(uuid)?.wasRefused === true });
  }

  /** Calls must not overlap. If it throws, the list stays as it was. */
  async read(managedUuids: ReadonlySet<string>): Promise<void> {
    if (managedUuids.size === 0) return void ([this.#all, this.#dumps, this.#basis] = [null, new Map(), []]);
    const stamps = await readDomainStamps();
    const basis = [stamps.all, managedUuids, this.#invalidations];
    if (basis.every((each, index) => each === this.#basis[index])) return;
    const doubted = [...this.#doubted];
    const domains = await this.#hypervisor.domains();
    const managed = domains.filter(({ uuid, persistent }) => persistent && managedUuids.has(uuid));
    const dumps = await this.#dump(managed, stamps);
    for (const [uuid, doubt] of doubted) if (this.#doubted.get(uuid) === doubt) this.#doubted.delete(uuid);
    this.#basis = dumps.size === managed.length ? basis : [];
    this.#dumps = dumps;
    this.#all = domains.map((domain) => {
      const definition = dumps.get(domain.uuid)?.seen;
      return { ...domain, catalogStamp: stamps.ofCatalog(domain.name), ...(definition && { definition }) };
    });
  }

  async #dump(domains: readonly ListedDomain[], stamps: DomainStamps): Promise<Map<string, Dump>> {
    const dumps = new Map<string, Dump>();
    const changed = [];
    for (const { name, uuid } of domains) {
      const [stamp, known] = [await stamps.ofDefinition(name), this.#dumps.get(uuid)];
      if (stamp !== null && stamp === known?.stamp && !this.#doubted.has(uuid)) dumps.set(uuid, known);
      else changed.push({ name, uuid, stamp, known });
    }
    const texts = await this.#hypervisor.persistentXml(changed.map(({ uuid }) => uuid));
    for (const { name, uuid, stamp, known } of changed) {
      const xml = texts.get(uuid);
      if (xml === undefined) continue;
      // Each definition is parsed, and this process also renews the gates.
      await yieldToEventLoop();
      // The stamp is read again, because an edit may have come just before the dump.
      const isUnsaved =
        this.#doubted.get(uuid)?.wasRefused === true && (await stamps.ofDefinition(name)) === known?.stamp;
      const seen: SeenDefinition = {
        digest: definitionDigest(xml),
        hasOwnUser: hasOwnUser(xml),
        ...(isUnsaved && { isUnsaved: stamp === null ? "unknown" : true }),
      };
      dumps.set(uuid, { stamp, xml, seen: xml === known?.xml ? known.seen : seen });
    }
    return dumps;
  }
}
