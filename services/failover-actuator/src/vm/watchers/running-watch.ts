import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { type NodeId, QuorateError, type Reason, type VmRecord } from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import type { RunningVm, VmHostState } from "@quorate/core-vm";
import { type Hypervisor, isBeingSwitched } from "@quorate/host";
import { compareRunning } from "../inventory/compare-running.ts";
import type { Definitions } from "../inventory/definitions.ts";
import type { GateRuleset } from "../gates/ruleset.ts";
import type { VmStorage } from "../storage/vm-storage.ts";

export interface RunningWatchOptions {
  readonly hypervisor: Hypervisor;
  readonly definitions: Definitions;
  readonly ruleset: GateRuleset;
  readonly storage: Pick<VmStorage, "host" | "confinements">;
  host(): Readonly<VmHostState>;
  /** Whether the VM is being switched to replicated disks at this moment. */
  isSwitching(vm: string): boolean;
  likelyHolders(): readonly NodeId[];
  found(running: RunningVm): void;
  logReason(reason: Reason): void;
  logFailure(error: unknown): void;
}

/** The interval of the fallback poll. Normally libvirt's events trigger a poll. */
const POLL_MS = 5000;

interface Comparison {
  /** What the last comparison saw: libvirt's change mark, the live XML, and the result of `#basisOf`. */
  readonly mark: string | null;
  readonly xml: string;
  readonly basis: string;
}

/**
 * Compares this host's running VMs with their records. While nothing changes, a poll costs one stat per VM. libvirt is
 * queried only for the VMs whose state file has changed.
 */
export class RunningWatch {
  readonly #options: RunningWatchOptions;
  readonly #compared = new Map<string, Comparison>();
  readonly #job = new BackgroundJob(() => this.#pass(), { everyMs: POLL_MS });
  /** Why the running VMs cannot be compared at present, or null if they can. */
  #problem: QuorateError | null = null;
  /** The problems of individual VMs, which do not affect the others. */
  readonly #problems = new Map<string, QuorateError>();
  readonly #reactivated = new Set<string>();
  #mayHaveNewBridge = true;
  /** The VMs whose taps may be older than their bridge, and have not been checked since. */
  #mayBeUnplugged = new Set<string>();
  /** The running VMs with an Open vSwitch port that is not behind the gate. */
  #unhooked: ReadonlyMap<string, QuorateError> = new Map();
  #closed = false;

  constructor(options: RunningWatchOptions) {
    this.#options = options;
  }

  start(): void {
    this.poll();
  }

  get problem(): QuorateError | null {
    return this.#problem ?? [...this.#problems.values()][0] ?? null;
  }

  get portProblems(): Reason[] {
    return [...this.#unhooked].map(([vm, { code, message }]) => ({
      code,
      message: `${message} The VM keeps running, but a failover waits for proof that this host is off. It is tried again automatically.`,
      facts: { subject: `ports/${vm}`, vm },
    }));
  }

  /** Requests a poll. Polls never overlap, and a request during one causes another. */
  poll(): void {
    this.#job.run();
  }

  /** Called when the kernel reports a change of this host's links. */
  onLinksChanged({ mayBeNewBridge }: { mayBeNewBridge: boolean }): void {
    this.#mayHaveNewBridge ||= mayBeNewBridge;
    this.#options.ruleset.recheckPorts();
    this.poll();
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#job.close();
  }

  onBridgeReactivated(bridge: string): void {
    this.#reactivated.add(bridge);
    this.onLinksChanged({ mayBeNewBridge: true });
  }

  async #pass(): Promise<void> {
    try {
      await this.#pollOnce();
      void this.#confine();
      await this.#replug();
      this.#problem = null;
    } catch (error) {
      // The VMs are not marked as compared, so the next poll tries again.
      const problem = error instanceof QuorateError ? error : null;
      const isKnown = problem !== null && problem.message === this.#problem?.message;
      this.#problem = problem;
      if (!this.#closed && !isKnown) this.#options.logFailure(error);
    }
  }

  async #pollOnce(): Promise<void> {
    const { hypervisor, host, ruleset } = this.#options;
    const unhooked = await ruleset.unhookedPorts();
    const records = runningRecords(host());
    for (const vm of records.keys())
      if (unhooked.has(vm) !== this.#unhooked.has(vm)) this.#compared.delete(vm);
    this.#unhooked = new Map([...unhooked].filter(([vm]) => records.has(vm)));
    for (const each of [this.#compared, this.#problems])
      for (const vm of each.keys()) if (!records.has(vm)) each.delete(vm);
    const marks = new Map<string, string | null>();
    for (const [vm, record] of records) {
      const mark = await hypervisor.liveStamp(vm);
      const known = this.#compared.get(vm);
      const isAsBefore = mark !== null && known?.mark === mark && known.basis === this.#basisOf(record);
      if (!isAsBefore) marks.set(vm, mark);
    }
    if (marks.size === 0) return;
    for (const { name, xml } of await hypervisor.live([...marks.keys()])) {
      const record = records.get(name);
      if (record === undefined || this.#closed) continue;
      // The overlay of a switch is empty and about to go, unless the guest has been resumed on it.
      const isPaused = host().vms[name]?.instance?.state === "paused";
      if (isBeingSwitched(xml) && (isPaused || this.#options.isSwitching(name))) continue;
      const known = this.#compared.get(name);
      const basis = this.#basisOf(record);
      if (known?.xml !== xml || known.basis !== basis) {
        const isCompared = await this.#compareOne(record, xml);
        // Parsing XML blocks the event loop, which also renews the leases.
        await yieldToEventLoop();
        if (!isCompared) continue;
      }
      this.#compared.set(name, { mark: marks.get(name) ?? null, xml, basis });
    }
  }

  /** A poll does not wait for this, because it hangs while a file server does. */
  async #confine(): Promise<void> {
    const { storage, host } = this.#options;
    if (this.#closed) return;
    if (await storage.confinements.retry([...runningRecords(host()).keys()])) this.poll();
  }

  #basisOf({ vm, definition, started }: VmRecord): string {
    const confinement = this.#options.storage.confinements.stateOf(vm);
    return `${definition} ${started?.definition ?? ""} ${confinement}`;
  }

  async #replug(): Promise<void> {
    if (!this.#mayHaveNewBridge && this.#mayBeUnplugged.size === 0) this.#reactivated.clear();
    const host = this.#options.host();
    if (this.#mayHaveNewBridge && host.instancesSeenAtUs !== null) {
      const present = Object.values(host.vms).filter(({ instance }) => instance !== null);
      this.#mayBeUnplugged = new Set(present.map(({ vm }) => vm));
      this.#mayHaveNewBridge = false;
    }
    const names = [...runningRecords(host).keys()].filter((vm) => this.#mayBeUnplugged.has(vm));
    if (names.length === 0) return;
    for (const vm of await this.#options.hypervisor.replug(names, this.#reactivated)) {
      const message = `${vm} was cut off when a bridge of this host was created or activated again, and is connected to it again.`;
      this.#options.logReason({ code: "VM_REPLUGGED", message, facts: { vm } });
    }
    for (const vm of names) this.#mayBeUnplugged.delete(vm);
  }

  /** Returns whether the comparison succeeded. If not, the next poll repeats it. */
  async #compareOne(record: VmRecord, live: string): Promise<boolean> {
    const { vm } = record;
    let problem: QuorateError | null = null;
    let isCompared = true;
    try {
      problem = await compareRunning(this.#options, record, live, this.#unhooked.has(vm));
    } catch (error) {
      // Whatever goes wrong with one VM, the others are still compared.
      problem =
        error instanceof QuorateError
          ? error
          : new QuorateError("TOOL_FAILED", String(error), "It is tried again automatically.");
      isCompared = false;
    }
    const before = this.#problems.get(vm);
    this.#problems.delete(vm);
    if (problem === null) return isCompared;
    const named = new QuorateError(problem.code, `${vm}: ${problem.message}`, problem.hint);
    this.#problems.set(vm, named);
    if (before?.message !== named.message) this.#options.logFailure(named);
    return isCompared;
  }
}

/** The records of the VMs that run on this host under the placement that their record names. */
function runningRecords({ vms }: Readonly<VmHostState>): Map<string, VmRecord> {
  const found = new Map<string, VmRecord>();
  for (const { vm, record, instance } of Object.values(vms)) {
    if (record === null || record.released !== null || record.started?.hold !== undefined) continue;
    if (instance?.state !== "running" && instance?.state !== "paused") continue;
    const { term, number } = record.placement;
    if (instance.placement?.term === term && instance.placement.number === number) found.set(vm, record);
  }
  return found;
}
