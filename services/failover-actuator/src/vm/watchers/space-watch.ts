import {
  type LowSpace,
  type Replication,
  replicatedStorage,
  runningDefinition,
  type VmReport,
} from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import { type DiskFile, lowSpaceOf, runningRecords, type VmsLoop } from "@quorate/core-vm";
import { rawFilesOf } from "@quorate/host";
import type { HostResources } from "@quorate/host/resources";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { Definitions } from "../inventory/definitions.ts";
import { copyFilesOn } from "../replication/new-copy.ts";
import { storageUseOf } from "../storage/storage-uses.ts";

interface Options {
  readonly vmLoop: Pick<VmsLoop, "host" | "inventory">;
  readonly definitions: Pick<Definitions, "peek" | "sharedMounts">;
  readonly resources: Pick<HostResources, "spaceOf">;
  replications(): readonly Replication[];
  logFailure(error: unknown): void;
}

const POLL_MS = 15_000;

/** Watches the free space for the files of the VMs that run here, and for this host's copies of replicated disks. */
export class SpaceWatch {
  readonly #options: Options;
  readonly #job = new BackgroundJob(
    () => this.#measure().catch((error: unknown) => this.#options.logFailure(error)),
    { everyMs: POLL_MS },
  );
  /** By definition, so that each is parsed once. */
  readonly #rawFiles = new WeakMap<object, readonly string[]>();
  #low: LowSpace[] = [];

  constructor(options: Options) {
    this.#options = options;
  }

  get reported(): Pick<VmReport, "lowSpace"> {
    return this.#low.length === 0 ? {} : { lowSpace: this.#low };
  }

  start(): void {
    this.#job.runLater();
  }

  /** It does not wait for a mount, because a successor may be waiting to renew the gates. */
  close(): void {
    void this.#job.close();
  }

  async #measure(): Promise<void> {
    const files = [...(await this.#filesOfVms()), ...this.#filesOfCopies()];
    const spaces = await this.#options.resources.spaceOf(files.map(({ path }) => path));
    this.#low = lowSpaceOf(files, spaces, this.#low);
  }

  async #filesOfVms(): Promise<DiskFile[]> {
    const { vmLoop, definitions } = this.#options;
    const files: DiskFile[] = [];
    for (const [vm, record] of [...runningRecords(vmLoop.host)]) {
      const known = definitions.peek(runningDefinition(record));
      if (known === undefined) continue;
      for (const disk of known.parsed.disks) {
        const { name: storage, kind } = storageUseOf(disk.images[0] ?? disk, definitions.sharedMounts);
        if (disk.kind === "network" || disk.writing === "none" || kind === "replicated") continue;
        const hasFixedSize = (await this.#rawFilesOf(known)).includes(disk.source);
        files.push({ path: disk.source, vm, storage, isLocal: kind === "local", hasFixedSize });
      }
    }
    return files;
  }

  #filesOfCopies(): DiskFile[] {
    const { host, inventory } = this.#options.vmLoop;
    return this.#options.replications().flatMap((replication) => {
      const own = copyFilesOn([replication], host.config.node);
      const storage = replicatedStorage(replication.id);
      const vm =
        own.length === 0
          ? undefined
          : inventory.all().find(({ record }) => record.storages.includes(storage))?.record.vm;
      return vm === undefined
        ? []
        : own.map(({ path }) => ({ path, vm, storage, isLocal: true, hasFixedSize: true }));
    });
  }

  async #rawFilesOf(definition: { readonly xml: string }): Promise<readonly string[]> {
    let paths = this.#rawFiles.get(definition);
    if (paths === undefined) {
      // This process also renews the gates, so it yields before each definition.
      await yieldToEventLoop();
      paths = rawFilesOf(definition.xml);
      this.#rawFiles.set(definition, paths);
    }
    return paths;
  }
}
