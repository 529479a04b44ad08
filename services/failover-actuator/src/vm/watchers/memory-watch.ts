import type { VmReport } from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import { type HostUse, ownUseMib, runningSize, type VmsLoop, nextHostUse } from "@quorate/core-vm";
import type { HostResources } from "@quorate/host/resources";

interface Options {
  readonly vmLoop: Pick<VmsLoop, "host" | "inventory">;
  readonly resources: Pick<HostResources, "memoryUse">;
  logFailure(error: unknown): void;
}

const POLL_MS = 20_000;

/** Measures the memory that this host uses itself, which arriving VMs must leave to it. */
export class MemoryWatch {
  readonly #options: Options;
  readonly #job = new BackgroundJob(
    () => this.#measure().catch((error: unknown) => this.#options.logFailure(error)),
    { everyMs: POLL_MS },
  );
  #use: HostUse | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  get reported(): Pick<VmReport, "hostUseMib"> {
    return this.#use === undefined ? {} : { hostUseMib: this.#use.reportedMib };
  }

  start(): void {
    this.#job.run();
  }

  /** It does not wait, because a successor may be waiting to renew the gates. */
  close(): void {
    void this.#job.close();
  }

  async #measure(): Promise<void> {
    const { vmLoop, resources } = this.#options;
    const measured = await resources.memoryUse();
    if (measured === null) return;
    const sampleMib = ownUseMib(measured, (domain) => this.#guestMibOf(domain));
    this.#use = nextHostUse(this.#use, sampleMib, vmLoop.host.config.memoryMib);
  }

  #guestMibOf(name: string): number | undefined {
    const { host, inventory } = this.#options.vmLoop;
    const unmanaged = host.unmanaged?.find(({ domain }) => domain === name);
    if (unmanaged !== undefined) return unmanaged.memoryMib;
    const record = inventory.find(name)?.record;
    return record === undefined ? undefined : runningSize(record).memoryMib;
  }
}
