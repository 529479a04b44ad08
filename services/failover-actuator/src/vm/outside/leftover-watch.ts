import { createHash } from "node:crypto";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import {
  type HostRefusal,
  type Leftover,
  type NodeId,
  QuorateError,
  type VmReport,
} from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import type { Inventory } from "@quorate/core-vm";
import type { Hypervisor } from "@quorate/host";
import type { GuardedVm, ListedDomain } from "@quorate/host/resources";
import type { Definitions } from "../inventory/definitions.ts";
import { differencesOf, leftoverOf, matchDomains } from "./leftovers.ts";

export interface LeftoverWatchOptions {
  readonly hypervisor: Pick<Hypervisor, "domains" | "persistentXml" | "onChange">;
  /** The managed VMs. It returns the same map until one of them changes. */
  vms(): ReadonlyMap<string, GuardedVm>;
  readonly inventory: Pick<Inventory, "find">;
  readonly definitions: Pick<Definitions, "read">;
  definition(digest: string, recordHolder: NodeId): Promise<string | null>;
  /** If so, the definitions are in use, and `DomainWatch` removes those that are not. */
  followsTools(): boolean;
  /** Called with the VMs that libvirt would refuse to start here. */
  refused(refusals: readonly HostRefusal[]): void;
  logFailure(error: unknown): void;
}

/** The shortest time between two inspections. A failover causes many events in a row. */
const TICK_MS = 2000;
/** libvirt has no event for autostart, or for the removal of a saved state. */
const POLL_MS = 10_000;

/** Finds the definitions that this host's libvirt keeps of managed VMs, and domains that have taken their name or UUID. */
export class LeftoverWatch {
  readonly #options: LeftoverWatchOptions;
  #leftovers: Leftover[] = [];
  /** The differences of each pair of definitions, by their digests. */
  #compared = new Map<string, string[]>();
  #seenVms: unknown;
  #dueAtMs = 0;
  readonly #job = new BackgroundJob(() => this.#tick(), { everyMs: TICK_MS });

  constructor(options: LeftoverWatchOptions) {
    this.#options = options;
  }

  get reported(): Pick<VmReport, "leftovers"> {
    return this.#leftovers.length === 0 ? {} : { leftovers: this.#leftovers };
  }

  start(): void {
    this.#options.hypervisor.onChange((what) => {
      if (what === "state") this.#dueAtMs = 0;
    });
    this.#job.runLater();
  }

  close(): void {
    void this.#job.close();
  }

  async #tick(): Promise<void> {
    const vms = this.#options.vms();
    if (vms === this.#seenVms && performance.now() < this.#dueAtMs) return;
    this.#seenVms = vms;
    this.#dueAtMs = performance.now() + POLL_MS;
    await this.#poll(vms)
      // A libvirt that does not answer is reported elsewhere, and the last findings stay.
      .catch((error: unknown) =>
        error instanceof QuorateError ? undefined : this.#options.logFailure(error),
      );
  }

  async #poll(vms: ReadonlyMap<string, GuardedVm>): Promise<void> {
    const domains = vms.size === 0 ? [] : await this.#options.hypervisor.domains();
    const { own, refusals } = matchDomains(domains, vms.values());
    this.#options.refused(refusals);
    this.#leftovers = own.length === 0 || this.#options.followsTools() ? [] : await this.#describe(own);
  }

  async #describe(domains: readonly ListedDomain[]): Promise<Leftover[]> {
    const { hypervisor, inventory } = this.#options;
    const texts = await hypervisor.persistentXml(domains.map(({ uuid }) => uuid));
    const compared = new Map<string, string[]>();
    const leftovers = [];
    for (const domain of domains) {
      const [xml, stored] = [texts.get(domain.uuid), inventory.find(domain.name)];
      if (xml === undefined || stored === undefined || stored.record.wanted === "undefined") continue;
      const { definition } = stored.record;
      const key = createHash("sha256").update(definition).update(xml).digest("base64");
      const differences = this.#compared.get(key) ?? (await this.#compare(xml, definition, stored.node));
      if (differences !== null) compared.set(key, differences);
      leftovers.push(leftoverOf(domain, differences ?? []));
    }
    this.#compared = compared;
    return leftovers;
  }

  /** Returns null if the VM's definition is not available now. */
  async #compare(xml: string, digest: string, recordHolder: NodeId): Promise<string[] | null> {
    const { definition, definitions } = this.#options;
    const used = await definition(digest, recordHolder).catch(() => null);
    // This process also renews the gates, so it yields to the event loop before each definition.
    await yieldToEventLoop();
    if (used === null) return null;
    try {
      return differencesOf(
        definitions.read(xml, "libvirt's definition"),
        definitions.read(used, "the definition"),
      );
    } catch (error) {
      if (error instanceof QuorateError) return [];
      throw error;
    }
  }
}
