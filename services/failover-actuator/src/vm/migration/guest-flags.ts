import { QuorateError, type VmId, type VmReport } from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import { type Hypervisor, runningCpu } from "@quorate/host";

/** An upgrade of QEMU or libvirt changes the host's features without a restart of this process. */
const HOST_EVERY_MS = 300_000;
const RETRY_MS = 15_000;

/** Keeps what libvirt says about the processor features of this host, and of its running `host-model` guests. */
export class GuestFlags {
  readonly #hypervisor: Pick<Hypervisor, "live" | "resources">;
  readonly #logFailure: (error: unknown) => void;
  readonly #job = new BackgroundJob(() => this.#read());
  /** A guest's CPU does not change while it runs, so each is read once. Null if it has no features. */
  readonly #ofVms = new Map<VmId, string | null>();
  /** Guests that one host has started have the same `<cpu>`. */
  readonly #ofCpus = new Map<string, string | null>();
  #vms: ReadonlySet<VmId> = new Set();
  #ofHost: string | null = null;
  #hostDueAtMs = 0;
  #retryAtMs = 0;

  constructor(hypervisor: Pick<Hypervisor, "live" | "resources">, logFailure: (error: unknown) => void) {
    this.#hypervisor = hypervisor;
    this.#logFailure = logFailure;
  }

  /** Null while it is unknown. */
  get ofHost(): string | null {
    return this.#ofHost;
  }

  get hostModels(): NonNullable<VmReport["hostModels"]> {
    const groups = Map.groupBy([...this.#ofVms.keys()].sort(), (vm) => this.#ofVms.get(vm) ?? null);
    return [...groups].flatMap(([guestFlags, vms]) => (guestFlags === null ? [] : { guestFlags, vms }));
  }

  /** Takes the running `host-model` guests, and begins to read what is missing or outdated. */
  follow(vms: ReadonlySet<VmId>): void {
    this.#vms = vms;
    for (const vm of this.#ofVms.keys()) if (!vms.has(vm)) this.#ofVms.delete(vm);
    if (this.#ofVms.size < vms.size || performance.now() >= this.#hostDueAtMs) this.#job.run();
  }

  async #read(): Promise<void> {
    if (performance.now() < this.#retryAtMs) return;
    try {
      if (performance.now() >= this.#hostDueAtMs) {
        this.#ofHost = await this.#hypervisor.resources.guestFlags();
        this.#hostDueAtMs = performance.now() + HOST_EVERY_MS;
        this.#ofCpus.clear();
      }
      const unread = [...this.#vms.difference(this.#ofVms)];
      for (const { name, xml } of unread.length === 0 ? [] : await this.#hypervisor.live(unread)) {
        const flags = await this.#flagsOf(runningCpu(xml));
        if (this.#vms.has(name)) this.#ofVms.set(name, flags);
      }
    } catch (error) {
      this.#retryAtMs = performance.now() + RETRY_MS;
      // A libvirt that does not answer is reported by the query of its states.
      if (!(error instanceof QuorateError)) this.#logFailure(error);
    }
  }

  async #flagsOf(cpu: string | null): Promise<string | null> {
    if (cpu === null || this.#ofHost === null) return null;
    if (!this.#ofCpus.has(cpu)) {
      const offered = new Set(this.#ofHost.split(" "));
      // QEMU adds features such as `topoext` that no host lists, not even the one on which the guest runs.
      const flags = (await this.#hypervisor.resources.guestFlags(cpu))
        ?.split(" ")
        .filter((flag) => offered.has(flag));
      this.#ofCpus.set(cpu, flags?.join(" ") ?? null);
    }
    return this.#ofCpus.get(cpu) ?? null;
  }
}
