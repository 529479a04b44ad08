import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import {
  type HostOffer,
  type NodeId,
  type OfferSummary,
  QuorateError,
  type ReceivedReason,
  runningDefinition,
  type VmReport,
} from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import type { VmsLoop, Inventory, StoredRecord } from "@quorate/core-vm";
import { hasReplicableDisks, type VmDefinition } from "@quorate/host";
import {
  firmwareOf,
  type HostResources,
  RejectedDefinitions,
  type Requirement,
  requirementsOf,
  requirementsOfLinks,
  VALID_DEFINITION,
  type VmFirmware,
} from "@quorate/host/resources";
import type { Definitions } from "../inventory/definitions.ts";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import { type StorageUse, storageUsesOf } from "../storage/storage-uses.ts";
import {
  type IndexedOffer,
  indexOffer,
  type Offers,
  summariseOffers,
  type VmNeeds,
} from "./offer-summary.ts";
import { hugepagePools } from "./hugepage-pools.ts";
import { OwnOffer } from "./own-offer.ts";
import { StartWatch } from "./start-watch.ts";

export interface OfferWatchOptions {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster" | "toMaster">;
  readonly inventory: Pick<Inventory, "all">;
  readonly resources: HostResources;
  readonly runDir: string;
  readonly firmware: Pick<FirmwareSync, "isSaved">;
  /**
   * Returns a definition's text without caching it, or null if no host has it. `recordHolder` is the likeliest source.
   */
  definition(digest: string, recordHolder: NodeId): Promise<string | null>;
  readonly definitions: Pick<Definitions, "read" | "sharedMounts">;
  /** Requests another host's offer, after it has checked the requirements of `xml`. Throws QuorateError. */
  ask(node: NodeId, xml?: string): Promise<HostOffer>;
  logFailure(error: unknown): void;
}

type Notes = Pick<VmDefinition, "obstacles" | "elsewhere"> & {
  /** This and `storages` are missing if the definition cannot be parsed. */
  replicable?: boolean;
  storages?: readonly StorageUse[];
};
type Lack = { what: string; nodes: NodeId[]; only?: "start" | "live" };

const POLL_MS = 1000;
/** The delay before a failed fetch of a definition or an offer is retried. */
const FETCH_AGAIN_MS = 5000;
/** How long the requirements of a VM that is being defined or adopted are checked although it has no record yet. */
const ASKED_FOR_MS = 120_000;

/**
 * Checks this host against the requirements of every managed VM, fetches the other hosts' offers, and sends the
 * master's core what each host lacks. See docs/adr/0050-hosts-report-what-they-offer.md.
 */
export class OfferWatch {
  readonly own: OwnOffer;
  readonly starts: StartWatch;
  /** The firmware files of the managed definitions that have some, by digest. */
  readonly firmware = new Map<string, VmFirmware>();
  /** The wiring sets it, because the domains are created later. */
  domainProblems: () => readonly ReceivedReason[] = () => [];
  readonly #rejected: RejectedDefinitions;
  readonly #options: OfferWatchOptions;
  /** The keys of each definition's requirements, by its digest. */
  readonly #keys = new Map<string, readonly string[]>();
  /** The failover obstacles, notes and storages of each definition, by digest. They depend on the shared mounts. */
  readonly #notes = new Map<string, Notes & { sharedMounts: string }>();
  /** The time at which each missing definition may be fetched again, by digest. */
  readonly #missing = new Map<string, number>();
  /** The expiry time of each requirement key that no stored definition has, such as those of attached NICs. */
  readonly #asked = new Map<string, number>();
  readonly #offers = new Map<NodeId, IndexedOffer>();
  /** When each host's offer may be fetched again. */
  readonly #fetchAtMs = new Map<NodeId, number>();
  #timer: NodeJS.Timeout | undefined;
  readonly #job = new BackgroundJob(() =>
    this.#poll().catch((error: unknown) => this.#options.logFailure(error)),
  );
  /** The records, and the shared mounts, for which all definitions were read. */
  #complete: { all: unknown; sharedMounts: string } | undefined;
  /** The data from which the core's input was last computed, and that input. */
  #basis = "";
  #sent = JSON.stringify({ lacks: {} });
  #summary: { basis: string; value: OfferSummary } | undefined;

  constructor(options: OfferWatchOptions) {
    this.#options = options;
    this.own = new OwnOffer(options.resources);
    this.#rejected = new RejectedDefinitions(options.resources);
    this.starts = new StartWatch(options.resources, options.runDir);
  }

  start(): void {
    this.#timer = setInterval(() => this.#tick(), POLL_MS);
    this.#tick();
  }

  close(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    void this.#job.close();
  }

  /** Fetches a host's offer if its report names a new one. */
  onReport({ node, offer }: Pick<VmReport, "node" | "offer">): void {
    if (offer === undefined) this.#offers.delete(node);
    if (offer === undefined || offer === this.#offers.get(node)?.digest || node === this.#node) return;
    if (performance.now() >= (this.#fetchAtMs.get(node) ?? 0)) void this.#fetch(node);
  }

  /** Returns undefined until the definition has been parsed with the current configuration. */
  notesOf(digest: string): Notes | undefined {
    const notes = this.#notes.get(digest);
    return notes?.sharedMounts === this.#sharedMounts ? notes : undefined;
  }

  /** The bridge that a libvirt network uses on a host, if that is known. */
  bridgeOf(network: string, node: NodeId): string | undefined {
    return node === this.#node ? this.own.bridgeOf(network) : this.#offers.get(node)?.bridges.get(network);
  }

  /** Returns this host's offer, after checking the requirements of `xml`. Throws QuorateError DEFINITION_BROKEN. */
  async offerFor(xml: string | undefined): Promise<HostOffer> {
    if (xml !== undefined && this.#takesVms)
      await this.own.refresh(this.#watchForAWhile(requirementsOf(xml)));
    return this.own.offer;
  }

  /** Which hosts could start a definition that need not be managed yet. Throws QuorateError DEFINITION_BROKEN. */
  async summaryFor(
    xml: string,
    requirements: Map<string, Requirement>,
    needs: Omit<VmNeeds, "keys">,
  ): Promise<OfferSummary> {
    const keys = this.#watchForAWhile(requirements);
    const { reports } = this.#options.vmLoop.cluster;
    const open = [...this.#hostOffers()].flatMap(([node, offer]) =>
      reports[node]?.offer === undefined || keys.every((key) => offer?.has.has(key)) ? [] : node,
    );
    await Promise.all(open.map((node) => this.#fetch(node, xml)));
    const summary = summariseOffers([{ ...needs, keys }], this.#hostOffers());
    // A rejection concerns the stored definition, which this one may correct.
    return { ...summary, lacking: summary.lacking.filter(({ kind }) => kind !== VALID_DEFINITION) };
  }

  /** Which hosts could start each managed VM, or each of `vms`, by its newest definition. */
  summary(vms?: ReadonlySet<string>): OfferSummary {
    const selected = this.#managed().filter(({ record }) => vms?.has(record.vm) !== false);
    const needs = selected.map((stored) => ({
      ...this.#needsOf(stored, stored.record.definition),
      isUnsaved: !this.#options.firmware.isSaved(stored),
    }));
    const offers = this.#hostOffers();
    if (vms !== undefined) return summariseOffers(needs, offers);
    // The summary is cached, because the console and monitoring ask every few seconds and it rarely changes.
    const basis = basisOf(offers, needs);
    if (this.#summary?.basis !== basis) this.#summary = { basis, value: summariseOffers(needs, offers) };
    return this.#summary.value;
  }

  get #sharedMounts(): string {
    return this.#options.definitions.sharedMounts.join("\n");
  }

  get #node(): NodeId {
    return this.#options.vmLoop.host.config.node;
  }

  /** A host has no capacity until its libvirt has answered, and one without libvirt never has. */
  get #takesVms(): boolean {
    return this.#options.vmLoop.host.config.memoryMib > 0;
  }

  #managed(): StoredRecord[] {
    const { inventory, vmLoop } = this.#options;
    return inventory.all(vmLoop.cluster.replica).filter(({ record }) => record.wanted !== "undefined");
  }

  #needsOf({ node, record }: StoredRecord, digest: string): VmNeeds {
    const home = record.storage === "local" ? node : null;
    return {
      vm: record.vm,
      keys: this.#keys.get(digest) ?? null,
      home,
      runsOn: record.released === null ? node : null,
    };
  }

  #hostOffers(): Offers {
    const { members = [], reports } = this.#options.vmLoop.cluster;
    const { offer } = this.own;
    if (this.#offers.get(this.#node)?.digest !== offer.digest)
      this.#offers.set(this.#node, indexOffer(offer));
    const hosts = members.filter((node) => reports[node]?.memoryMib !== 0);
    return new Map(hosts.map((node) => [node, this.#offers.get(node)]));
  }

  #watchForAWhile(requirements: Map<string, Requirement>): string[] {
    this.own.add(requirements);
    for (const key of requirements.keys()) this.#asked.set(key, performance.now() + ASKED_FOR_MS);
    return [...requirements.keys()];
  }

  async #fetch(node: NodeId, xml?: string): Promise<void> {
    this.#fetchAtMs.set(node, performance.now() + FETCH_AGAIN_MS);
    try {
      this.#offers.set(node, indexOffer(await this.#options.ask(node, xml)));
      this.#fetchAtMs.delete(node);
    } catch (error) {
      // The host's previous offer may be outdated, so it counts as unknown until the host answers.
      if (xml === undefined) this.#offers.delete(node);
      if (!(error instanceof QuorateError)) this.#options.logFailure(error);
    }
  }

  #tick(): void {
    // This comes first because a check may wait a minute for libvirt, and the master needs the other hosts' offers
    // meanwhile.
    this.#informMaster(this.#managed());
    this.#job.run();
  }

  async #poll(): Promise<void> {
    const { inventory, vmLoop } = this.#options;
    const [all, sharedMounts] = [inventory.all(vmLoop.cluster.replica), this.#sharedMounts];
    let isChanged = false;
    if (all !== this.#complete?.all || sharedMounts !== this.#complete.sharedMounts) {
      isChanged = await this.#readDefinitions(this.#managed());
      this.#complete = this.#missing.size === 0 ? { all, sharedMounts } : undefined;
    }
    if (this.#timer === undefined) return;
    for (const [key, untilMs] of this.#asked)
      if (performance.now() > untilMs && this.#asked.delete(key)) isChanged = true;
    if (isChanged) this.own.keepOnly(new Set([...this.#asked.keys(), ...[...this.#keys.values()].flat()]));
    if (!this.#takesVms) return;
    await this.own.refresh();
    if (all.some(({ record }) => record.wanted !== "undefined")) await this.starts.refresh();
    this.own.setRefusals("starts", this.starts.refusals);
    const textOf = ({ node, record }: StoredRecord) => this.#options.definition(record.definition, node);
    this.own.setRefusals("definitions", await this.#rejected.refresh(all, this.#suspects(), textOf));
  }

  /** The VMs whose domain this host could not update, or whose definition any host rejects. */
  #suspects(): Set<unknown> {
    const refusals = [...this.#offers.values()].flatMap((offer) => offer.refusals);
    return new Set([
      ...this.domainProblems().flatMap(({ code, facts }) =>
        code === "VM_DOMAIN_OUTDATED" ? [facts?.["vm"]] : [],
      ),
      ...refusals.flatMap(({ kind, vms = [] }) => (kind === VALID_DEFINITION ? vms : [])),
    ]);
  }

  /** Reads the new definitions, and forgets those that no VM has any more. Returns whether it has forgotten one. */
  async #readDefinitions(managed: readonly StoredRecord[]): Promise<boolean> {
    const recordHolders = new Map<string, NodeId>();
    for (const { node, record } of managed)
      for (const digest of [record.definition, runningDefinition(record)]) recordHolders.set(digest, node);
    let isChanged = false;
    for (const [digest, recordHolder] of recordHolders) {
      if (this.#timer === undefined) return false;
      if (this.notesOf(digest) === undefined && performance.now() >= (this.#missing.get(digest) ?? 0))
        await this.#read(digest, recordHolder);
    }
    for (const byDigest of [this.#missing, this.firmware, this.#notes])
      for (const digest of byDigest.keys()) if (!recordHolders.has(digest)) byDigest.delete(digest);
    for (const digest of this.#keys.keys())
      if (!recordHolders.has(digest) && this.#keys.delete(digest)) isChanged = true;
    return isChanged;
  }

  async #read(digest: string, recordHolder: NodeId): Promise<void> {
    try {
      const xml = await this.#options.definition(digest, recordHolder);
      // This process also renews the gates, so it yields to the event loop before each definition.
      await yieldToEventLoop();
      if (xml !== null) {
        const requirements = requirementsOf(xml);
        const firmware = firmwareOf(xml);
        if (firmware !== null) this.firmware.set(digest, firmware);
        this.own.add(requirements);
        this.#keys.set(digest, [...requirements.keys()]);
        const sharedMounts = this.#sharedMounts;
        // If parsing throws, these empty notes remain and prevent the definition from being parsed again.
        this.#notes.set(digest, { obstacles: [], elsewhere: [], sharedMounts });
        const { definitions } = this.#options;
        const parsed = definitions.read(xml, "the definition");
        // The copy lets go of the XML, which V8 keeps alive for as long as a substring of it.
        const storages = structuredClone(storageUsesOf(parsed, definitions.sharedMounts));
        this.#notes.set(digest, {
          obstacles: parsed.obstacles,
          replicable: hasReplicableDisks(parsed.disks),
          elsewhere: parsed.elsewhere,
          storages,
          sharedMounts,
        });
      }
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
    if (this.notesOf(digest) === undefined) this.#missing.set(digest, performance.now() + FETCH_AGAIN_MS);
    else this.#missing.delete(digest);
  }

  /** Sends the core what each host lacks. This runs on every host, so that a new master has the data at once. */
  #informMaster(managed: readonly StoredRecord[]): void {
    if (this.#timer === undefined) return;
    const offers = this.#hostOffers();
    const isLimited = [...offers.values()].some(
      (offer) => offer !== undefined && offer.lacks.size + offer.refusals.length + offer.hugepages.length > 0,
    );
    const needs: Record<"both" | "start" | "live", VmNeeds[]> = { both: [], start: [], live: [] };
    for (const stored of isLimited ? managed : []) {
      const { definition } = stored.record;
      const runningDigest = runningDefinition(stored.record);
      // A VM that was redefined while running migrates with its old definition, and starts with the new one.
      needs[runningDigest === definition ? "both" : "start"].push(this.#needsOf(stored, definition));
      if (runningDigest !== definition) needs.live.push(this.#needsOf(stored, runningDigest));
    }
    for (const stored of managed) {
      const links = stored.record.started?.addedNics;
      if (links === undefined) continue;
      const keys = this.#watchForAWhile(requirementsOfLinks(links));
      needs.live.push({ ...this.#needsOf(stored, stored.record.definition), keys });
    }
    const basis = basisOf(offers, needs);
    if (basis === this.#basis) return;
    this.#basis = basis;
    const lacks = new Map<string, Lack[]>();
    for (const use of ["both", "start", "live"] as const) {
      for (const { kind, what, nodes, vms } of summariseOffers(needs[use], offers).lacking) {
        if (use === "live" && kind === VALID_DEFINITION) continue;
        const lack = { what, nodes, ...(use === "both" ? {} : { only: use }) };
        for (const vm of vms) lacks.getOrInsert(vm, []).push(lack);
      }
    }
    const hugepages = hugepagePools([...needs.both, ...needs.start], offers);
    const input = { lacks: Object.fromEntries(lacks), ...(hugepages === undefined ? {} : { hugepages }) };
    const text = JSON.stringify(input);
    if (text === this.#sent) return;
    this.#sent = text;
    this.#options.vmLoop.toMaster({ kind: "lacks", ...input });
  }
}

/** A cache key that is equal for equal inputs of `summariseOffers`. */
function basisOf(offers: Offers, needs: object): string {
  return JSON.stringify([[...offers].map(([node, offer]) => [node, offer?.digest]), needs]);
}
