import {
  type InstanceState,
  type NodeId,
  QuorateError,
  type Reason,
  runningDefinition,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { coalesced } from "@quorate/contracts/jobs";
import { samePlacement, type VmOutcome, type VmsLoop, type VmStep } from "@quorate/core-vm";
import { type DefinedVm, type HostStorage, kindOf, type VmGate } from "@quorate/host";
import type { GateRuleset } from "../gates/ruleset.ts";
import type { Definitions } from "../inventory/definitions.ts";
import { Confinements } from "./confinements.ts";

export interface VmStorageOptions {
  readonly host: HostStorage;
  readonly definitions: Pick<Definitions, "peek" | "find" | "storageConfig">;
  readonly ruleset: Pick<GateRuleset, "numberOf">;
  readonly gate: Pick<VmGate, "endAttempts">;
  loop(): Pick<VmsLoop, "host" | "cluster" | "inventory">;
  otherNodes(): readonly NodeId[];
  logFailure(error: unknown, what: string): void;
}

const REVIEW_MS = 30_000;

/** Connects the storage drivers to this host's records and to the other hosts' reports. */
export class VmStorage {
  readonly host: HostStorage;
  readonly confinements: Confinements;
  readonly #options: VmStorageOptions;
  /** The surviving instances whose connections were reset, and whose storage gate has not opened since. */
  readonly #disconnected = new Set<VmId>();
  /** The targets of live migrations that have not run yet, and whose connections were never reset. */
  readonly #arriving = new Set<VmId>();
  /** The messages of the last join's problems. Joins repeat, and each problem is logged once. */
  #logged: readonly string[] = [];
  #reviewed: readonly QuorateError[] = [];
  #timer: NodeJS.Timeout | undefined;
  #isReviewing = false;
  /** The definition with which each stopped VM's images were last shown to libvirt, or null if that has failed. */
  readonly #shown = new Map<VmId, string | null>();
  /** It never rejects. */
  readonly showStopped = coalesced(() => this.#showStopped());

  constructor(options: VmStorageOptions) {
    this.host = options.host;
    this.#options = options;
    this.confinements = new Confinements({
      confine: (vm) => this.#withInstance(vm, (defined) => this.host.confine(defined)),
      logFailure: (error, what) => options.logFailure(error, what),
    });
  }

  start(): void {
    this.#timer = setInterval(() => void this.#review(), REVIEW_MS);
  }

  close(): Promise<void> {
    clearInterval(this.#timer);
    return this.host.close();
  }

  get problems(): Reason[] {
    const ofHost = this.#reviewed.map(({ code, message, hint }) => ({
      code,
      message: `${message} ${hint}`,
      facts: { subject: "storage-clients" },
    }));
    return [...ofHost, ...this.confinements.problems];
  }

  async #showStopped(): Promise<void> {
    const { config, vms } = this.#options.loop().host;
    if (config.followsTools !== true) return;
    for (const { vm, record, instance } of Object.values(vms)) {
      if (record?.wanted !== "stopped" || (instance !== null && instance.state !== "ended")) continue;
      const shown = this.#shown.get(vm);
      if (shown === null || shown === record.definition) continue;
      this.#shown.set(vm, record.definition);
      // A missing mount is reported in this host's offer.
      await this.#definedBy(record)
        .then((defined) => this.host.showReadOnly(defined))
        .catch(() => this.#shown.set(vm, null));
    }
  }

  async #review(): Promise<void> {
    for (const [vm, shown] of this.#shown) if (shown === null) this.#shown.delete(vm);
    void this.showStopped();
    if (this.#isReviewing) return;
    this.#isReviewing = true;
    const { logFailure } = this.#options;
    const problems = await this.host.review().catch((error: unknown) => {
      logFailure(error, "the storage clients could not be checked");
      return [];
    });
    for (const problem of problems)
      if (!this.#reviewed.some(({ message }) => message === problem.message))
        logFailure(problem, "a storage cannot be used");
    this.#reviewed = problems;
    this.#isReviewing = false;
  }

  /** Marks the shared storage that this host finds behind a definition's paths. */
  recognise(xml: string, options: Parameters<HostStorage["recognise"]>[2]) {
    return this.host.recognise(xml, (kind) => this.#mayMark(kind), options);
  }

  /** Sets the marks of a parsed definition, and checks nothing else. */
  mark(domain: Parameters<HostStorage["mark"]>[0]) {
    return this.host.mark(domain, (kind) => this.#mayMark(kind), { marksOnly: true });
  }

  /**
   * The first VM on a kind of storage gets its marks only once every host has reported 1.1.0 or later, because an older
   * one may not fence that storage. A VM that has such marks shows that all hosts knew the kind then.
   */
  #mayMark(kind: string): boolean {
    const { loop, definitions } = this.#options;
    const { cluster, inventory } = loop();
    if (cluster.possiblyUnsupportedHosts().length === 0) return true;
    return inventory.all().some(({ record }) => {
      const digests = record.wanted === "undefined" ? [] : [record.definition, runningDefinition(record)];
      const disks = digests.flatMap((digest) => definitions.peek(digest)?.parsed.disks ?? []);
      return disks.some(({ images }) =>
        images.some(({ storage }) => storage && kindOf(storage)?.name === kind),
      );
    });
  }

  /** An unknown definition fails the whole step, because nobody can tell where its VM writes. */
  async join({ view, users }: VmStep & { kind: "join-storage" }): Promise<VmOutcome> {
    const { definitions, otherNodes, logFailure } = this.#options;
    const defined = [];
    for (const { record, ...use } of users)
      for (const digest of new Set([record.definition, runningDefinition(record)]))
        defined.push({ vm: record.vm, xml: (await definitions.find(digest, otherNodes())).xml, ...use });
    const order = { view, otherNodes: otherNodes(), config: definitions.storageConfig };
    const { blocked, failures, problems } = await this.host.join(defined, order);
    for (const problem of problems)
      if (!this.#logged.includes(problem.message)) logFailure(problem, "a LUN is not ready for a failover");
    this.#logged = problems.map(({ message }) => message);
    return {
      kind: "joined",
      blocked: [...blocked],
      failures: failures.map(({ vm, error: { code, message, hint } }) => ({
        vm,
        error: { code, message, hint },
      })),
    };
  }

  async fence({ vm, record, nodes, spared, view }: VmStep & { kind: "fence-storage" }): Promise<void> {
    const { definitions, otherNodes } = this.#options;
    const { xml } = await definitions.find(record.definition, otherNodes());
    await this.host.fence({ vm, xml }, { nodes, spared, view });
  }

  /** Prepares the storage for a live migration from `from`, whose record this is. `moved` is its definition if its disks come along. */
  async prepareArrival(record: VmRecord, from: NodeId, moved?: string): Promise<void> {
    const { copies = [], storageHandovers = [] } = this.#options.loop().cluster.reports[from] ?? {};
    const defined = moved === undefined ? await this.#definedBy(record) : { vm: record.vm, xml: moved };
    const source = copies.find(({ vm }) => vm === record.vm);
    // A report about an earlier instance could make this host take over the running one's connection.
    const isCurrent = samePlacement(source?.placement, record.placement) && hasStarted(source?.state);
    if (!isCurrent && this.host.needsPreparing(defined))
      throw new QuorateError(
        "MIGRATION_REFUSED",
        `Node ${from} has not reported how ${record.vm} uses its storage.`,
        "Try again in a moment.",
      );
    await this.host.prepare(defined, storageHandovers.find(({ vm }) => vm === record.vm)?.kinds ?? {});
    this.#arriving.add(record.vm);
  }

  /** The report field from which the target of a live migration prepares its storage. */
  reported({ copies }: Pick<VmReport, "copies">): Pick<VmReport, "storageHandovers"> {
    const storageHandovers = copies.flatMap(({ vm, state }) => {
      const number = this.#options.ruleset.numberOf(vm);
      const kinds = number === undefined || !hasStarted(state) ? {} : this.host.handover(number);
      return Object.keys(kinds).length === 0 ? [] : [{ vm, kinds }];
    });
    return storageHandovers.length === 0 ? {} : { storageHandovers };
  }

  /** The guest's memory exists only here, so a failure is logged and does not keep it paused. */
  async beforeResume(vm: VmId): Promise<void> {
    // The connections of a fresh arrival are healthy, and its guest is waiting.
    if (!this.#arriving.delete(vm)) await this.#reconnect(vm);
    await this.confinements.attempt(vm);
  }

  /** Follows a reset of the VM's connections behind its closed gate. */
  async reset(vm: VmId, hasEnded: boolean): Promise<void> {
    this.#arriving.delete(vm);
    if (!hasEnded) return void this.#disconnected.add(vm);
    this.#disconnected.delete(vm);
    this.confinements.ended(vm);
    const number = this.#options.ruleset.numberOf(vm);
    if (number !== undefined) await this.host.release(number);
    this.#shown.delete(vm);
    void this.showStopped();
  }

  /** Follows a renewal that opened the storage gates of these VMs. It does not wait, because the next renewal must not. */
  opened(vms: readonly VmId[]): void {
    const { gate, logFailure } = this.#options;
    for (const vm of vms.filter((each) => this.#disconnected.delete(each))) {
      gate.endAttempts(vm).catch((error: unknown) => logFailure(error, `${vm} may wait for its storage`));
      void this.#reconnect(vm);
    }
  }

  async isStalled(vm: VmId): Promise<boolean> {
    const record = this.#options.loop().host.vms[vm]?.record ?? null;
    return record !== null && (await this.host.isStalled(await this.#definedBy(record)));
  }

  /** Follows the end of an instance, before its gate closes. Otherwise libvirt's tools could not open its images for a while. */
  async leaveAfterEnd(vm: VmId, states: readonly InstanceState[] = ["running", "paused"]): Promise<void> {
    const { config, vms } = this.#options.loop().host;
    const { instance, open } = vms[vm] ?? {};
    if (
      config.followsTools === true &&
      open?.storage === true &&
      instance != null &&
      states.includes(instance.state)
    )
      await this.#attempt(
        vm,
        (number) => this.host.leave(number),
        `the images of ${vm} may be busy for a while`,
      );
  }

  /** Follows a completed live migration. A failure is only logged, because the VM belongs to the target by now. */
  leave(vm: VmId): Promise<void> {
    const leave = (number: number) => this.host.leave(number, { isExiting: true });
    return this.#attempt(vm, leave, `${vm} may wait for its storage on its new host`);
  }

  /** A failure is only logged, because the process may exit anyway, and the release checks what is left. */
  abort(vm: VmId): Promise<void> {
    return this.#attempt(vm, (number) => this.host.abort(number), `${vm} may hang in its storage`);
  }

  async #attempt(vm: VmId, step: (number: number) => Promise<void>, consequence: string): Promise<void> {
    const { ruleset, logFailure } = this.#options;
    const number = ruleset.numberOf(vm);
    if (number === undefined) return;
    await step(number).catch((error: unknown) => logFailure(error, consequence));
  }

  async #reconnect(vm: VmId): Promise<void> {
    await this.#withInstance(vm, (defined) => this.host.reconnect(defined)).catch((error: unknown) =>
      this.#options.logFailure(error, `the storage of ${vm} is not set up completely`),
    );
  }

  async #withInstance(vm: VmId, act: (defined: DefinedVm) => Promise<void>): Promise<void> {
    const record = this.#options.loop().host.vms[vm]?.record ?? null;
    if (record !== null) await act(await this.#definedBy(record));
  }

  async #definedBy(record: VmRecord): Promise<DefinedVm> {
    const { definitions, otherNodes } = this.#options;
    return { vm: record.vm, xml: (await definitions.find(runningDefinition(record), otherNodes())).xml };
  }
}

function hasStarted(state: InstanceState | undefined): boolean {
  return state === "running" || state === "paused" || state === "migrating";
}
