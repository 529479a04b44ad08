import { type DomainSelection, type DomainTable, QuorateError } from "@quorate/contracts";
import { BackgroundJob, coalesced } from "@quorate/contracts/jobs";
import type { Hypervisor } from "../hypervisor/hypervisor.ts";
import { definitionDigest } from "../definition/definition-digest.ts";
import { ListedDomains } from "./listed-domains.ts";
import { LiveDomains } from "./live-domains.ts";

type Queries = Pick<Hypervisor, "domains" | "persistentXml" | "live" | "liveStamp" | "onChange">;

/** An edit causes no event. */
const LIST_POLL_MS = 1000;
/** This is the fallback for a missed event. */
const LIVE_POLL_MS = 5000;

/**
 * Keeps the table of this host's domains current (ADR 88). The list, the managed VMs and the other domains are read
 * independently, because one domain can block a query. A part that cannot be read stays as it was. Calls throw as
 * documented on `Hypervisor`.
 */
export class DomainReader {
  readonly #hypervisor: Queries;
  readonly #onRead: () => void;
  readonly #logFailure: (error: unknown) => void;
  readonly #listed: ListedDomains;
  readonly #live: LiveDomains;
  #selection: DomainSelection = { managedUuids: new Set(), runningNames: [], unmanagedNames: [] };
  #liveFailure: unknown = null;
  #hasEvent = false;
  /** Resolves when the list has been read by a query that began after the call. */
  readonly readList = coalesced(() => this.#listed.read(this.#selection.managedUuids).then(this.#onRead));
  readonly #listJob = this.#job(() => this.#pollList(), LIST_POLL_MS);
  readonly #runningJob = this.#job(() => this.#readRunning(), LIVE_POLL_MS);
  readonly #unmanagedJob = this.#job(() => this.#readLive(this.#selection.unmanagedNames), LIVE_POLL_MS);

  /** `onRead` is called after each read, whether or not the table has changed. */
  constructor(hypervisor: Queries, onRead: () => void, logFailure: (error: unknown) => void) {
    this.#logFailure = logFailure;
    this.#hypervisor = hypervisor;
    this.#onRead = onRead;
    this.#listed = new ListedDomains(hypervisor);
    this.#live = new LiveDomains(hypervisor);
  }

  get table(): DomainTable {
    return { listed: this.#listed.all, live: this.#live.revisions };
  }

  /** Why the running domains could not be read the last time, or null. */
  get liveFailure(): unknown {
    return this.#liveFailure;
  }

  start(): void {
    this.#hypervisor.onChange((what) => {
      this.#runningJob.run();
      this.#unmanagedJob.run();
      if (what !== "state") return;
      this.#hasEvent = true;
      this.readList().catch((error: unknown) => this.#fail(error));
    });
    this.#listJob.run();
  }

  /** It does not wait for libvirt, because a successor may be waiting to renew the gates. */
  close(): void {
    for (const job of [this.#listJob, this.#runningJob, this.#unmanagedJob]) void job.close();
  }

  select(selection: DomainSelection): void {
    const before = this.#selection;
    this.#selection = selection;
    if (selection.runningNames !== before.runningNames) this.#runningJob.run();
    if (selection.unmanagedNames !== before.unmanagedNames) this.#unmanagedJob.run();
  }

  /** Call it after a change of the domain, and with `wasRefused` after a tool's start of it has failed. */
  invalidate(uuid: string, { wasRefused = false } = {}): void {
    this.#listed.invalidate(uuid, wasRefused);
  }

  /** Returns the persistent definition that the table shows, if it has this digest. */
  definitionOf(uuid: string, digest: string): string | undefined {
    const xml = this.#listed.xmlOf(uuid);
    return xml !== undefined && definitionDigest(xml) === digest ? xml : undefined;
  }

  /** Asks libvirt whether the persistent definition still has this digest. */
  async hasDefinition(uuid: string, digest: string): Promise<boolean> {
    const xml = (await this.#hypervisor.persistentXml([uuid])).get(uuid);
    if (xml !== undefined && definitionDigest(xml) === digest) return true;
    this.invalidate(uuid);
    return false;
  }

  /** Returns the XML that the domain has now, or undefined if it does not run. */
  async liveXml(name: string): Promise<string | undefined> {
    await this.#live.read([name]);
    const xml = this.#live.xmlOf(name);
    this.#onRead();
    return xml;
  }

  /** A transient domain has no file, so only an event shows it. That waits for the poll: a failover causes many in a row. */
  #pollList(): Promise<void> {
    if (this.#hasEvent) this.#listed.invalidate();
    this.#hasEvent = false;
    return this.readList();
  }

  async #readRunning(): Promise<void> {
    this.#liveFailure = await this.#readLive(this.#selection.runningNames).then(
      () => null,
      (error: unknown) => error,
    );
  }

  async #readLive(names: readonly string[]): Promise<void> {
    this.#live.keepOnly(new Set([...this.#selection.runningNames, ...this.#selection.unmanagedNames]));
    await this.#live.read(names);
    this.#onRead();
  }

  #job(read: () => Promise<void>, everyMs: number): BackgroundJob {
    return new BackgroundJob(() => read().catch((error: unknown) => this.#fail(error)), { everyMs });
  }

  /** A libvirt that does not answer is reported by the query of its states. */
  #fail(error: unknown): void {
    if (!(error instanceof QuorateError)) this.#logFailure(error);
  }
}
