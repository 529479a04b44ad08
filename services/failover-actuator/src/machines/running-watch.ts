import { setImmediate as nextTurn } from "node:timers/promises";
import { type NodeId, QuorateError, type Reason, type VmRecord } from "@quorate/contracts";
import type { RunningVm, VmHostState } from "@quorate/core-failover";
import { followDisks, givenDevices, type Hypervisor, runningDisks } from "@quorate/host";
import { type Definitions, relocatabilityOf, storagesOf } from "./definitions.ts";
import type { GateHolder } from "./gate-holder.ts";
import { hasGatedPorts } from "./open-vswitch.ts";

export interface RunningWatchOptions {
  readonly hypervisor: Hypervisor;
  readonly definitions: Definitions;
  readonly holder: GateHolder;
  host(): Readonly<VmHostState>;
  likelyHolders(): readonly NodeId[];
  found(running: RunningVm): void;
  tell(reason: Reason): void;
  complain(error: unknown): void;
}

/** The interval of the fallback poll. Normally libvirt's events trigger a poll. */
const LOOK_MS = 5000;

interface Looked {
  /** What the last comparison saw: libvirt's change mark, the live XML, and the record's digests. */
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
  readonly #looked = new Map<string, Looked>();
  #timer: NodeJS.Timeout | undefined;
  #turn: Promise<void> | null = null;
  #again = false;
  /** Why the running VMs cannot be compared at present, or null if they can. */
  #problem: QuorateError | null = null;
  /** The problems of individual VMs, which do not affect the others. */
  readonly #problems = new Map<string, QuorateError>();
  /** The VMs whose NICs have been checked since the last link change, which may have recreated a bridge. */
  #plugged = new Set<string>();
  /** The running VMs with an Open vSwitch port that is not behind the gate. */
  #unhooked: ReadonlyMap<string, QuorateError> = new Map();
  #closed = false;

  constructor(options: RunningWatchOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer = setInterval(() => this.look(), LOOK_MS);
    this.look();
  }

  get problem(): QuorateError | null {
    return this.#problem ?? [...this.#problems.values()][0] ?? null;
  }

  get portProblems(): Reason[] {
    return [...this.#unhooked].map(([vm, { code, message }]) => ({
      code,
      message: `${message} The VM keeps running, but a failover waits for a proof that this host is off. It is tried again automatically.`,
      facts: { subject: `ports/${vm}`, vm },
    }));
  }

  /** Requests a poll. Polls never overlap, and a request during one causes another. */
  look(): void {
    this.#nameResets();
    this.#again = true;
    if (this.#closed || this.#turn !== null) return;
    this.#turn = this.#lookOnAndOn().finally(() => {
      this.#turn = null;
    });
  }

  /** Called when the kernel reports a change of this host's links. */
  lookAtLinks(): void {
    this.#plugged = new Set();
    this.#options.holder.reviewPorts();
    this.look();
  }

  async close(): Promise<void> {
    this.#closed = true;
    clearInterval(this.#timer);
    await this.#turn;
  }

  /**
   * Logs guests that were reset after a panic. They keep their process and run again at once, so no poll would notice.
   */
  #nameResets(): void {
    const { hypervisor, host, tell } = this.#options;
    const names = hypervisor.takeResets();
    for (const vm of names.filter((name) => runningRecords(host()).has(name))) {
      const message = `${vm} crashed: its guest panicked, and was reset in its process.`;
      tell({ code: "VM_GUEST_RESET", message, facts: { vm } });
    }
  }

  async #lookOnAndOn(): Promise<void> {
    while (this.#again && !this.#closed) {
      this.#again = false;
      try {
        await this.#lookOnce();
        await this.#replug();
        this.#problem = null;
      } catch (error) {
        // The VMs are not marked as compared, so the next poll tries again.
        const problem = error instanceof QuorateError ? error : null;
        const isKnown = problem !== null && problem.message === this.#problem?.message;
        this.#problem = problem;
        if (!this.#closed && !isKnown) this.#options.complain(error);
      }
    }
  }

  async #lookOnce(): Promise<void> {
    const { hypervisor, host, holder } = this.#options;
    const unhooked = await holder.unhookedPorts();
    const records = runningRecords(host());
    for (const vm of records.keys()) if (unhooked.has(vm) !== this.#unhooked.has(vm)) this.#looked.delete(vm);
    this.#unhooked = new Map([...unhooked].filter(([vm]) => records.has(vm)));
    for (const each of [this.#looked, this.#problems])
      for (const vm of each.keys()) if (!records.has(vm)) each.delete(vm);
    const marks = new Map<string, string | null>();
    for (const [vm, record] of records) {
      const mark = await hypervisor.liveMark(vm);
      const known = this.#looked.get(vm);
      const isAsBefore = mark !== null && known?.mark === mark && known.basis === basisOf(record);
      if (!isAsBefore) marks.set(vm, mark);
    }
    if (marks.size === 0) return;
    for (const { name, xml } of await hypervisor.live([...marks.keys()])) {
      const record = records.get(name);
      if (record === undefined || this.#closed) continue;
      const known = this.#looked.get(name);
      const basis = basisOf(record);
      if (known?.xml !== xml || known.basis !== basis) {
        const isCompared = await this.#compareOne(record, xml);
        // Parsing XML blocks the event loop, which also renews the leases.
        await nextTurn();
        if (!isCompared) continue;
      }
      this.#looked.set(name, { mark: marks.get(name) ?? null, xml, basis });
    }
  }

  async #replug(): Promise<void> {
    const plugged = this.#plugged;
    const names = [...runningRecords(this.#options.host()).keys()].filter((vm) => !plugged.has(vm));
    if (names.length === 0) return;
    for (const vm of await this.#options.hypervisor.replug(names)) {
      const message = `${vm} was cut off when a bridge of this host was created again, and is connected to it again.`;
      this.#options.tell({ code: "VM_REPLUGGED", message, facts: { vm } });
    }
    for (const vm of names) plugged.add(vm);
  }

  /** Returns whether the comparison succeeded. If not, the next poll repeats it. */
  async #compareOne(record: VmRecord, live: string): Promise<boolean> {
    const { vm } = record;
    let problem: QuorateError | null = null;
    let isCompared = true;
    try {
      problem = await this.#compare(record, live);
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
    if (before?.message !== named.message) this.#options.complain(named);
    return isCompared;
  }

  /** Returns the reason why the VM could not be restarted from its current state, or null if it could. */
  async #compare(record: VmRecord, live: string): Promise<QuorateError | null> {
    const { definitions, holder, likelyHolders, found } = this.#options;
    const ran = await definitions.find(record.started?.definition ?? record.definition, likelyHolders());
    const next = await definitions.find(record.definition, likelyHolders());
    // An unreadable next definition came from the running VM, not from an operator, so it keeps following the VM.
    const before = next.meaning === null ? next.xml : ran.xml;
    const [runs, starts] = [runningDisks(ran.xml, live), followDisks(next.xml, live, before)];
    const given = givenDevices(live, next.xml, ran.xml);
    const isGiven =
      given.names.join() === (record.started?.given ?? []).join() &&
      JSON.stringify(given.size) === JSON.stringify(record.started?.size);
    const isBound = record.started?.gated === false;
    const hasPorts = ran.meaning !== null && hasGatedPorts(ran.meaning);
    if (runs === null && starts === null && isGiven && !hasPorts)
      return next.meaning === null ? next.problem : null;
    const [running, following] = [
      runs === null ? ran : await definitions.follow(runs),
      starts === null ? next : await definitions.follow(starts),
    ];
    // The gates use the last readable definition.
    const held = running.meaning === null ? ran : running;
    const problem = following.meaning === null ? following.problem : null;
    // XML that differs only in spelling, such as a storage given by name, completes to the same digest.
    const isSame = held.digest === ran.digest && following.digest === next.digest;
    const isBypassed = given.passesBy || this.#unhooked.has(record.vm);
    const gated = running.meaning !== null && relocatabilityOf(running.meaning).gated && !isBypassed;
    const isGatedAsBefore = !hasPorts || gated === (record.started?.gated ?? record.gated);
    if (isGiven && isSame && isGatedAsBefore && (running.meaning !== null || isBound)) return problem;
    // The next lease renewal loads these storages into the kernel.
    for (const { meaning } of [running, following]) if (meaning !== null) holder.holdStorage(meaning);
    const { meaning } = following;
    const fit =
      meaning === null
        ? { storage: "local" as const, gated: false, snapshot: null, storages: record.storages }
        : { ...relocatabilityOf(meaning), storages: storagesOf(meaning) };
    found({
      vm: record.vm,
      seen: { definition: record.definition, started: record.started?.definition ?? null },
      next: { definition: following.digest, ...fit },
      started: {
        definition: held.digest,
        gated,
        ...(given.names.length === 0 ? {} : { given: [...given.names] }),
        ...(given.size === undefined ? {} : { size: given.size }),
      },
    });
    return problem;
  }
}

/** The records of the VMs that run on this host under the placement that their record names. */
function runningRecords({ vms }: Readonly<VmHostState>): Map<string, VmRecord> {
  const found = new Map<string, VmRecord>();
  for (const { vm, record, copy } of Object.values(vms)) {
    if (record === null || record.released !== null) continue;
    if (copy?.state !== "running" && copy?.state !== "paused") continue;
    const { term, number } = record.placement;
    if (copy.placement?.term === term && copy.placement.number === number) found.set(vm, record);
  }
  return found;
}

function basisOf({ definition, started }: VmRecord): string {
  return `${definition} ${started?.definition ?? ""}`;
}
