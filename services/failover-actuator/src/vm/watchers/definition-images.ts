import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { type ImageUse, type NodeId, QuorateError, type VmRecord, type VmReport } from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import { runningDigests, type VmsLoop, type Inventory } from "@quorate/core-vm";
import { diskUsesOf } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";

export interface DefinitionImagesOptions {
  readonly vmLoop: Pick<VmsLoop, "cluster" | "toMaster">;
  readonly inventory: Pick<Inventory, "all">;
  readonly definitions: Pick<Definitions, "text" | "sharedMounts">;
  logFailure(error: unknown): void;
}

const POLL_MS = 1000;
const FETCH_AGAIN_MS = 5000;
/** Every input copies all images, so results are passed on together. */
const BATCH_MS = 100;

/**
 * Tells the master's core which images each definition has, for the next start and for the running instance of every VM.
 * This runs on every host, so that a new master has the data at once.
 */
export class DefinitionImages {
  readonly #options: DefinitionImagesOptions;
  /** The digests that were read with the present shared mounts. */
  readonly #read = new Set<string>();
  /** The digests that the core has. */
  readonly #sent = new Set<string>();
  /** When each definition that no host has given may be fetched again. */
  readonly #missing = new Map<string, number>();
  #sharedMounts = "";
  /** The inventory of which all definitions were read. */
  #complete: unknown;
  #isStarted = false;
  readonly #job = new BackgroundJob(
    () => this.#poll().catch((error: unknown) => this.#options.logFailure(error)),
    { everyMs: POLL_MS },
  );

  constructor(options: DefinitionImagesOptions) {
    this.#options = options;
  }

  /** Makes the core wait for the images before it places a VM. */
  requireBeforePlacing(): void {
    this.#options.vmLoop.toMaster({ kind: "images", added: {}, removed: [] });
  }

  start(): void {
    this.#isStarted = true;
    this.#job.run();
  }

  close(): void {
    this.#isStarted = false;
    void this.#job.close();
  }

  onReport({ records }: Pick<VmReport, "records">): void {
    const isNew = (digest: string) => !this.#read.has(digest) && !this.#missing.has(digest);
    if (this.#isStarted && records.some((record) => digestsOf(record).some(isNew))) this.#job.run();
  }

  async #poll(): Promise<void> {
    const { vmLoop, definitions, inventory } = this.#options;
    const sharedMounts = definitions.sharedMounts.join("\n");
    const all = inventory.all(vmLoop.cluster.replica);
    if (sharedMounts !== this.#sharedMounts) this.#read.clear();
    else if (all === this.#complete) return;
    this.#sharedMounts = sharedMounts;
    const holders = this.#holders();
    const removed = [...this.#sent.difference(holders)];
    for (const digest of removed) for (const known of [this.#read, this.#sent]) known.delete(digest);
    for (const digest of this.#missing.keys()) if (!holders.has(digest)) this.#missing.delete(digest);
    if (removed.length > 0) vmLoop.toMaster({ kind: "images", added: {}, removed });
    let added: Record<string, ImageUse[]> = {};
    let sentAtMs = performance.now();
    const send = () => {
      if (Object.keys(added).length > 0) vmLoop.toMaster({ kind: "images", added, removed: [] });
      added = {};
      sentAtMs = performance.now();
    };
    for (const [digest, node] of holders) {
      if (!this.#isStarted) return;
      if (this.#read.has(digest) || performance.now() < (this.#missing.get(digest) ?? 0)) continue;
      // A definition that was missing before may take seconds again.
      if (this.#missing.has(digest) || performance.now() > sentAtMs + BATCH_MS) send();
      const images = await this.#imagesOf(digest, node);
      if (images === null) this.#missing.set(digest, performance.now() + FETCH_AGAIN_MS);
      else {
        added[digest] = images;
        this.#read.add(digest);
        this.#sent.add(digest);
        this.#missing.delete(digest);
      }
    }
    send();
    this.#complete = this.#missing.size === 0 ? all : undefined;
  }

  /** Outdated records count too: the one of a fenced host says which disks its last writes went to. */
  #holders(): Map<string, NodeId> {
    const { vmLoop, inventory } = this.#options;
    const { reports, replica } = vmLoop.cluster;
    const reported = Object.values(reports).flatMap(({ node, records }) =>
      records.map((record) => ({ node, record })),
    );
    const holders = new Map<string, NodeId>();
    for (const { node, record } of [...inventory.all(replica), ...reported])
      for (const digest of digestsOf(record)) if (!holders.has(digest)) holders.set(digest, node);
    return holders;
  }

  async #imagesOf(digest: string, node: NodeId): Promise<ImageUse[] | null> {
    const { definitions, vmLoop } = this.#options;
    try {
      const isMember = vmLoop.cluster.members?.includes(node) === true;
      const xml = await definitions.text(digest, isMember ? [node] : []);
      // Parsing blocks the event loop, which also renews the leases.
      await yieldToEventLoop();
      // The copy lets go of the XML, which V8 keeps alive for as long as a substring of it.
      return xml === null ? null : structuredClone(diskUsesOf(xml, definitions.sharedMounts));
    } catch (error) {
      if (error instanceof QuorateError) return null;
      throw error;
    }
  }
}

function digestsOf(record: VmRecord): string[] {
  return [...(record.wanted === "undefined" ? [] : [record.definition]), ...runningDigests(record)];
}
