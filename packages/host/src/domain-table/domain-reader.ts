import type { DomainSelection, DomainTable } from "@quorate/contracts";
import { BackgroundJob, coalesced } from "@quorate/contracts/jobs";
import type { Hypervisor } from "../hypervisor/hypervisor.ts";
import { ListedDomains, xmlDigest } from "./listed-domains.ts";
import { LiveDomains } from "./live-domains.ts";

type Queries = Pick<Hypervisor, "domains" | "persistentXml" | "live" | "liveStamp" | "onChange">;

/** An edit causes no event. */
const LIST_POLL_MS = 1000;
/** This is the fallback for a missed event. */
const LIVE_POLL_MS = 5000;

/**
 * Keeps the table of this host's domains current (ADR 88). Its two parts are read independently, because libvirt lists no
 * domain while a hook waits. A part that cannot be read stays as it was. Calls throw as documented on `Hypervisor`.
 */
export class DomainReader {
  readonly #hypervisor: Queries;
  readonly #onRead: () => void;
  readonly #listed: ListedDomains;
  readonly #live: LiveDomains;
  #selection: DomainSelection = { managedUuids: new Set(), runningNames: [] };
  #liveFailure: unknown = null;
  /** Resolves when the list has been read by a query that began after the call. */
  readonly readList = coalesced(() => this.#listed.read(this.#selection.managedUuids).then(this.#onRead));
  /** A libvirt that does not answer is reported by the query of its states. */
  readonly #listJob = new BackgroundJob(() => this.readList().catch(() => undefined), {
    everyMs: LIST_POLL_MS,
  });
  readonly #liveJob = new BackgroundJob(() => this.#readLive(), { everyMs: LIVE_POLL_MS });

  /** `onRead` is called after each read, whether or not the table has changed. */
  constructor(hypervisor: Queries, onRead: () => void) {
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
      // A transient domain has no file. The list waits for its poll, because a failover causes many events in a row.
      if (what === "state") this.#listed.invalidate();
      this.#liveJob.run();
    });
    this.#listJob.run();
  }

  /** It does not wait for libvirt, because a successor may be waiting to renew the gates. */
  close(): void {
    void this.#listJob.close();
    void this.#liveJob.close();
  }

  select(selection: DomainSelection): void {
    const before = this.#selection;
    this.#selection = selection;
    if (selection.runningNames !== before.runningNames) this.#liveJob.run();
  }

  /** Call it after a change of the domain, and with `wasRefused` after a tool's start of it has failed. */
  invalidate(uuid: string, { wasRefused = false } = {}): void {
    this.#listed.invalidate(uuid, wasRefused);
  }

  /** Returns the persistent definition that the table shows, if it has this digest. */
  definitionOf(uuid: string, digest: string): string | undefined {
    const xml = this.#listed.xmlOf(uuid);
    return xml !== undefined && xmlDigest(xml) === digest ? xml : undefined;
  }

  /** Asks libvirt whether the persistent definition still has this digest. */
  async hasDefinition(uuid: string, digest: string): Promise<boolean> {
    const xml = (await this.#hypervisor.persistentXml([uuid])).get(uuid);
    if (xml !== undefined && xmlDigest(xml) === digest) return true;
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

  async #readLive(): Promise<void> {
    const { runningNames } = this.#selection;
    this.#live.keepOnly(new Set(runningNames));
    this.#liveFailure = await this.#live.read(runningNames).then(
      () => null,
      (error: unknown) => error,
    );
    this.#onRead();
  }
}
