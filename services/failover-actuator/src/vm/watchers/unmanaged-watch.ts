import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { type ImageUse, QuorateError } from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import type { VmHostState, VmsLoop } from "@quorate/core-vm";
import { completeDefinition, diskUsesOf, type Hypervisor } from "@quorate/host";
import { resolveDefinition } from "@quorate/host/resources";
import type { Definitions } from "../inventory/definitions.ts";
import type { VmStorage } from "../storage/vm-storage.ts";

export interface UnmanagedWatchOptions {
  readonly vmLoop: Pick<VmsLoop, "host" | "toHost">;
  readonly hypervisor: Hypervisor;
  readonly definitions: Pick<Definitions, "sharedMounts">;
  readonly storage: Pick<VmStorage, "recognise">;
  logFailure(error: unknown): void;
}

interface Domain {
  /** libvirt's change mark and the live XML, when they were last read. */
  mark?: string | null;
  xml?: string;
  images?: ImageUse[];
}

/**
 * Reports the disks of the domains that run here without Quorate, so that no managed VM is started with one of them. While
 * nothing changes, a poll costs one stat per domain.
 */
export class UnmanagedWatch {
  readonly #options: UnmanagedWatchOptions;
  readonly #domains = new Map<string, Domain>();
  #sent = "[]";
  readonly #job = new BackgroundJob(() => this.#pass());
  #closed = false;

  constructor(options: UnmanagedWatchOptions) {
    this.#options = options;
  }

  /** Takes the names that an inspection has found. It must come before the core gets them, which then reports. */
  onInspected(names: readonly string[]): void {
    const { host } = this.#options.vmLoop;
    const unmanaged = new Set(names.filter((name) => !isStartedByQuorate(host, name)));
    for (const name of this.#domains.keys()) if (!unmanaged.has(name)) this.#domains.delete(name);
    for (const name of unmanaged) if (!this.#domains.has(name)) this.#domains.set(name, {});
    this.#send();
    this.poll();
  }

  /** Polls never overlap, and a request during one causes another. */
  poll(): void {
    this.#job.run();
  }

  close(): void {
    this.#closed = true;
    void this.#job.close();
  }

  async #pass(): Promise<void> {
    // What was read last stays reported, and the next inspection tries again.
    await this.#pollOnce().catch((error: unknown) => {
      const isReported = error instanceof QuorateError && error.code === "HYPERVISOR_DOWN";
      if (!isReported && !this.#closed) this.#options.logFailure(error);
    });
  }

  async #pollOnce(): Promise<void> {
    const { hypervisor } = this.#options;
    const marks = new Map<string, string | null>();
    for (const [name, domain] of [...this.#domains]) {
      const mark = await hypervisor.liveStamp(name);
      if (mark === null || mark !== domain.mark) marks.set(name, mark);
    }
    if (marks.size === 0) return;
    const changed = new Map<Domain, string>();
    for (const { name, xml } of await hypervisor.live([...marks.keys()])) {
      const domain = this.#domains.get(name);
      if (domain === undefined) continue;
      domain.mark = marks.get(name) ?? null;
      if (domain.xml === xml) continue;
      domain.xml = xml;
      domain.images = this.#imagesOf(xml);
      changed.set(domain, xml);
      await yieldToEventLoop();
    }
    this.#send();
    for (const [domain, xml] of changed) {
      const recognised = this.#closed ? xml : await this.#recognised(xml);
      if (recognised !== xml) domain.images = this.#imagesOf(recognised);
      this.#send();
    }
  }

  #imagesOf(xml: string): ImageUse[] {
    try {
      return diskUsesOf(xml, this.#options.definitions.sharedMounts);
    } catch (error) {
      this.#options.logFailure(error);
      return [];
    }
  }

  /**
   * Resolves volumes, host names and shared storage as `vm define` does, so that an image is known under any spelling.
   * This can take as long as a file server hangs, so the plain names are reported first.
   */
  async #recognised(live: string): Promise<string> {
    const { hypervisor, storage } = this.#options;
    let xml = live;
    try {
      xml = await resolveDefinition(xml, "the domain", hypervisor.resources);
      xml = await completeDefinition(xml, "the domain", () => Promise.resolve(""));
      return (await storage.recognise(xml, { marksOnly: true })).xml;
    } catch (error) {
      if (error instanceof QuorateError) return xml;
      throw error;
    }
  }

  #send(): void {
    const domains = [...this.#domains]
      .flatMap(([domain, { images }]) =>
        images?.length === 0 ? [] : { domain, ...(images === undefined ? {} : { images }) },
      )
      .sort((left, right) => (left.domain < right.domain ? -1 : 1));
    const text = JSON.stringify(domains);
    if (text === this.#sent || this.#closed) return;
    this.#sent = text;
    this.#options.vmLoop.toHost({ kind: "unmanaged", domains });
  }
}

function isStartedByQuorate({ vms }: Readonly<VmHostState>, name: string): boolean {
  const facts = Object.hasOwn(vms, name) ? vms[name] : undefined;
  if (facts?.instance != null) return facts.instance.placement !== null;
  return facts?.record?.released === null;
}
