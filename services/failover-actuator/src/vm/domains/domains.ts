import { QuorateError, type ReceivedReason, runningDefinition } from "@quorate/contracts";
import { poll, type SerialQueue, serialQueue } from "@quorate/contracts/jobs";
import {
  type DomainOutcome,
  domainProblems,
  type DomainsDeps,
  DomainsLoop,
  type DomainSources,
  type DomainStep,
  isAtWork,
  mayBeDefined,
  runningProblem,
  savedStateDiscarded,
  unmanagedNames,
  type VmsLoop,
  whyOutdated,
} from "@quorate/core-vm";
import { hasSavedState, readDomainStamps } from "@quorate/host/resources";
import { LoopClock } from "@quorate/runtime";
import { recorderFor } from "../recorder.ts";
import { stepFailure } from "../step-failure.ts";
import { type ChangeDeps, changeDomain } from "./changes.ts";
import { compareDomain, type ComparisonDeps } from "./comparisons.ts";

type Deps = ChangeDeps &
  ComparisonDeps &
  Pick<DomainsDeps, "refusalsChanged" | "warn"> & {
    readonly vmLoop: Pick<VmsLoop, "toHost">;
    sources(): Omit<DomainSources, "unmanaged">;
    logReason(reason: ReceivedReason): void;
  };

const SETTLE_WAIT = { everyMs: 20, limitMs: 60_000 };

/** The shell of the core for domains (ADR 88). Its asynchronous calls throw QuorateError. */
export class Domains {
  readonly recorder;
  readonly loop: DomainsLoop;
  readonly #deps: Deps;
  readonly #clock = new LoopClock();
  /** What writes a domain's baseline takes turns, by UUID. */
  readonly #queues = new Map<string, SerialQueue>();
  #unmanaged: readonly string[] = [];
  #isClosed = false;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.recorder = recorderFor<DomainsLoop["state"], unknown>(deps.node, "vm-domains");
    this.loop = new DomainsLoop(deps.vmLoop.host.config.tokenUs, {
      recorder: this.recorder,
      nowUs: this.#clock.nowUs,
      wakeAfter: (delayUs, wake) => this.#clock.wakeAfter(delayUs, wake),
      sources: () => ({ ...deps.sources(), unmanaged: this.#unmanaged }),
      select: (selection) => {
        deps.reader.select(selection);
        deps.releasedDomains
          .review(deps.sources())
          .catch((error: unknown) =>
            deps.warn("libvirt's user may still reach the storage", stepFailure(error).error),
          );
      },
      begin: (step, answer) => void this.#perform(step).catch(stepFailure).then(answer),
      unmanagedChanged: (domains) => deps.vmLoop.toHost({ kind: "unmanaged", domains }),
      refusalsChanged: deps.refusalsChanged,
      notify: (reasons) => reasons.forEach((reason) => deps.logReason(reason)),
      warn: deps.warn,
    });
  }

  get problems(): ReceivedReason[] {
    const { kept, reader } = this.#deps;
    const unread = reader.liveFailure === null ? [] : runningProblem(stepFailure(reader.liveFailure).error);
    return [...kept.problems, ...domainProblems(this.loop.state, this.#clock.nowUs()), ...unread];
  }

  async start(): Promise<void> {
    const { baselines, kept, reader } = this.#deps;
    await Promise.all([baselines.load(), kept.refresh()]);
    this.loop.review({ force: true });
    if (!this.#isClosed) reader.start();
  }

  /** It does not wait for libvirt, because a successor may be waiting to renew the gates. */
  close(): void {
    this.#isClosed = true;
    this.loop.stop();
    this.#clock.stop();
    this.#deps.reader.close();
    this.recorder.forget();
  }

  /** Takes the names that an inspection has found. It must come before the agent gets them, which then reports. */
  onInspected(names: readonly string[]): void {
    this.#unmanaged = unmanagedNames(this.#deps.vmLoop.host, names);
    this.loop.review();
  }

  afterRefusedStart(vm: string): void {
    const uuid = this.#uuidOf(vm);
    this.#deps.reader.invalidate(uuid, { wasRefused: true });
    this.loop.onStartRefused(uuid);
  }

  /** Whether libvirt may still have the definition that a failed revert has left. */
  isSuspect(vm: string): boolean {
    return this.loop.state.domains[this.#uuidOf(vm)]?.isSuspect === true;
  }

  /** Resolves when what tools have changed so far has been dealt with, or cannot be. It never rejects. */
  storeEdits(vm: string): Promise<void> {
    return this.requireCurrent(this.#uuidOf(vm)).catch(() => undefined);
  }

  /** Throws unless what tools have changed is stored, and libvirt has the VM's snapshots. */
  async requireCurrent(uuid: string): Promise<void> {
    const { vmLoop, baselines, reader } = this.#deps;
    await baselines.load();
    if (vmLoop.host.config.followsTools !== true && !baselines.all.has(uuid)) return;
    this.loop.review({ force: true });
    await reader.readList();
    await poll(() => this.#isClosed || !isAtWork(this.loop.state, uuid), SETTLE_WAIT);
    const why = whyOutdated(this.loop.state, uuid);
    if (why !== null) throw new QuorateError(why.code, why.message, why.hint);
  }

  /** Call it before the VM boots from its disks. */
  async prepareBoot(vm: string, uuid: string): Promise<void> {
    const { vmLoop, persistent, logReason } = this.#deps;
    if (vmLoop.host.config.followsTools !== true || !(await hasSavedState(vm))) return;
    await persistent.removeSavedState(uuid);
    logReason(savedStateDiscarded(vm, "it boots from its disks"));
  }

  /** Throws while only the start guard would keep a tool from booting the VM beside the hold. */
  async prepareHold(vm: string, uuid: string): Promise<void> {
    await this.requireCurrent(uuid);
    if (!mayBeDefined(this.#deps.baselines.facts.get(uuid))) return;
    throw new QuorateError(
      "MACHINE_BUSY",
      `libvirt still has the domain ${vm}.`,
      "It is tried again automatically.",
    );
  }

  /** Call it before a release is committed. */
  prepareRelease(domain: { vm: string; uuid: string }): Promise<void> {
    const { vmLoop, baselines } = this.#deps;
    const isToRelease = vmLoop.host.config.followsTools === true ? undefined : true;
    return this.#inTurn(domain.uuid, () => baselines.update(domain, { isToRelease, isPlain: undefined }));
  }

  /** Throws unless libvirt has got the plain domain of a released VM. */
  async requirePlain(uuid: string): Promise<void> {
    await this.requireCurrent(uuid);
    const baseline = this.#deps.baselines.all.get(uuid);
    if (baseline !== undefined && baseline.isPlain !== true)
      throw new QuorateError("MACHINE_BUSY", "libvirt has not got its definition yet.", "");
  }

  /** Throws if the VM's snapshots or checkpoints would not arrive with it. */
  async prepareMigration(vm: string): Promise<void> {
    const { vmLoop, definitions, snapshots, otherNodes } = this.#deps;
    const record = vmLoop.host.vms[vm]?.record ?? null;
    if (vmLoop.host.config.followsTools !== true || record === null) return;
    if ((await readDomainStamps()).ofCatalog(vm) === "") return;
    const { parsed } = await definitions.get(runningDefinition(record), otherNodes());
    await this.#inTurn(parsed.uuid, () => snapshots.removeForMigration({ vm, uuid: parsed.uuid }));
  }

  async #perform(step: DomainStep): Promise<DomainOutcome> {
    if ("vm" in step) return await this.#inTurn(step.uuid, () => changeDomain(this.#deps, step));
    if (step.kind !== "read-list") return await compareDomain(this.#deps, step);
    await this.#deps.reader.readList();
    return { kind: "done" };
  }

  async #inTurn<Result>(uuid: string, job: () => Promise<Result>): Promise<Result> {
    await this.#deps.baselines.load();
    const enqueue = this.#queues.getOrInsertComputed(uuid, serialQueue);
    return await enqueue(job);
  }

  #uuidOf(vm: string): string {
    return this.#deps.sources().identities.get(vm)?.uuid ?? "";
  }
}
