/**
 * Commits the definitions that wait at the same time together. Each commit costs every host a disk sync and a pass over
 * all VMs, whether it has one entry or a hundred.
 */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { DesiredVm, FirmwareContent, VmId } from "@quorate/contracts";
import type { SerialQueue } from "@quorate/contracts/jobs";
import type { StoredRecord } from "@quorate/core-vm";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import type { DesiredWrite } from "../inventory/cluster-records.ts";
import { type DecideDeps, decideDefinition, type DefinitionCommand } from "./cluster-define.ts";
import {
  gateAcceptedVms,
  type HostDeps,
  refuseForInstance,
  restoringAutostart,
  undoIfRefused,
} from "./define-on-host.ts";
import { type OtherVms, type OtherVmsDeps, readOtherVms, ResourceIndex, vmsNear } from "./other-vms.ts";
import { type BasisDeps, type CommitDeps, recordWrites } from "./record-command.ts";
import { knownRecord, type Staged } from "./stage-definition.ts";

/** A batch is closed at this many characters of XML, which is well below the limit of one message. */
const BATCH_TEXT_LIMIT = 1_000_000;
/** A batch is closed after this time, so that slow checks of some definitions do not make the others time out. */
const BATCH_LIMIT_MS = 2000;

export type BatchDeps = DecideDeps &
  OtherVmsDeps &
  CommitDeps &
  HostDeps &
  BasisDeps & { readonly firmware: Pick<FirmwareSync, "adopt" | "restore"> };

export interface Submission {
  readonly request: DefinitionCommand & { readonly firmware?: readonly FirmwareContent[] | undefined };
  readonly staged: Staged;
  readonly stageAgain: () => Promise<Staged>;
  readonly hasAutostart: boolean;
  readonly replica: readonly StoredRecord[];
}

interface Committed {
  readonly entry: DesiredVm;
  readonly staged: Staged;
}

interface Waiting extends Submission {
  staged: Staged;
  isAutostartOff: boolean;
  readonly undo: AsyncDisposableStack;
  readonly outcome: PromiseWithResolvers<Committed>;
}

interface Accepted extends DesiredWrite {
  readonly waiting: Waiting;
}

export class DefinitionBatches {
  readonly #deps: BatchDeps;
  readonly #enqueue: SerialQueue;
  readonly #gather: () => Promise<unknown>;
  /** In the order of arrival. */
  readonly #waiting = new Set<Waiting>();
  #isQueued = false;
  /**
   * The most definitions in a batch. Any definition that another host commits while a batch is checked makes it conflict,
   * so a conflict halves this, and a commit doubles it.
   */
  #sizeLimit = Number.POSITIVE_INFINITY;

  /** `enqueue` keeps other definitions from being checked meanwhile. `gather` resolves when a batch should begin. */
  constructor(deps: BatchDeps, enqueue: SerialQueue, gather: () => Promise<unknown>) {
    this.#deps = deps;
    this.#enqueue = enqueue;
    this.#gather = gather;
  }

  /**
   * Resolves when a quorum has stored the definition. The VM's host applies it from the cluster's records, even if that
   * is this host. Throws QuorateError.
   */
  async commit(submission: Submission): Promise<Committed> {
    const outcome = Promise.withResolvers<Committed>();
    const waiting = { ...submission, isAutostartOff: false, undo: new AsyncDisposableStack(), outcome };
    this.#waiting.add(waiting);
    this.#queueBatch();
    return await outcome.promise;
  }

  #queueBatch(): void {
    if (this.#isQueued || this.#waiting.size === 0) return;
    this.#isQueued = true;
    void this.#enqueue(async () => {
      await this.#gather();
      await this.#commitBatch();
      this.#sizeLimit = this.#waiting.size === 0 ? Number.POSITIVE_INFINITY : this.#sizeLimit * 2;
      this.#isQueued = false;
      this.#queueBatch();
    });
  }

  async #commitBatch(): Promise<void> {
    const deps = this.#deps;
    let affected: readonly Waiting[] = [];
    let committed: readonly Accepted[];
    try {
      committed = await recordWrites(deps, "definition", async () => {
        // The previous attempt, if there was one, has conflicted.
        if (affected.length > 1) this.#sizeLimit = Math.floor(affected.length / 2);
        affected = [...this.#waiting];
        const accepted = await this.#fillBatch(affected);
        affected = accepted.map(({ waiting }) => waiting);
        return accepted;
      });
    } catch (error) {
      for (const waiting of affected) await this.#fail(waiting, error);
      return;
    }
    const own = committed.filter(({ desired }) => desired.node === deps.vmLoop.host.config.node);
    await gateAcceptedVms(
      deps,
      own.map(({ waiting }) => waiting.staged.parsed),
    );
    for (const { desired: entry, waiting } of committed) {
      this.#waiting.delete(waiting);
      waiting.outcome.resolve({ entry, staged: waiting.staged });
    }
  }

  /** Each candidate is accepted, refused, or left for the next batch. */
  async #fillBatch(candidates: readonly Waiting[]): Promise<Accepted[]> {
    const deps = this.#deps;
    const batch = new Batch(await readOtherVms(deps, candidates.at(-1)?.replica ?? []));
    let loading: Promise<void> | undefined;
    for (const waiting of candidates) {
      if (batch.isFull || batch.accepted.length >= this.#sizeLimit) break;
      // This thread also renews the leases.
      await yieldToEventLoop();
      try {
        const { name: vm } = waiting.staged.parsed;
        if (knownRecord(deps, vm)?.definition !== waiting.staged.completedBy)
          waiting.staged = await waiting.stageAgain();
        if (batch.affects(waiting.staged)) continue;
        const before = knownRecord(deps, vm);
        const write = await decideDefinition(deps, waiting.request, waiting.staged, batch.others);
        await refuseForInstance(deps, waiting.staged.parsed, before);
        // A host whose packet filter does not work accepts no VM.
        loading ??= deps.ruleset.load();
        await loading;
        await this.#takeOver(waiting, write, before === null || before.wanted === "undefined");
        batch.add({ ...write, waiting });
      } catch (error) {
        await this.#fail(waiting, error);
      }
    }
    return batch.accepted;
  }

  /** Takes the domain over from this host's libvirt, after all checks but before the record is written. */
  async #takeOver(waiting: Waiting, { desired }: DesiredWrite, isNew: boolean): Promise<void> {
    const { hypervisor, firmware, vmLoop } = this.#deps;
    const { request, staged, hasAutostart, undo } = waiting;
    // Otherwise a crash could leave a managed VM that libvirt starts at boot.
    waiting.isAutostartOff ||= hasAutostart;
    if (hasAutostart) await hypervisor.setAutostart(staged.parsed, false);
    // The VM may start on another host at once.
    if (request.restored !== undefined) await firmware.restore(staged.xml, undo, request.firmware ?? []);
    else if (isNew && desired.node === vmLoop.host.config.node) await firmware.adopt(staged.xml, undo);
  }

  async #fail(waiting: Waiting, error: unknown): Promise<void> {
    const { staged, isAutostartOff, undo, outcome } = waiting;
    this.#waiting.delete(waiting);
    await undoIfRefused(this.#deps, undo, error);
    await restoringAutostart(this.#deps, staged.parsed, isAutostartOff, () => Promise.reject(error)).catch(
      outcome.reject,
    );
  }
}

/**
 * Definitions that are independent of each other. One whose outcome depends on another waits for the next batch, so it
 * is checked against what was really committed.
 */
class Batch {
  readonly others: OtherVms;
  readonly accepted: Accepted[] = [];
  readonly #resources = new ResourceIndex<VmId>();
  readonly #names = new Set<VmId>();
  readonly #replaced = new Set<VmId>();
  readonly #endMs = performance.now() + BATCH_LIMIT_MS;
  #textLength = 0;

  constructor(others: OtherVms) {
    this.others = others;
  }

  get isFull(): boolean {
    return (
      this.#textLength >= BATCH_TEXT_LIMIT || (this.accepted.length > 0 && performance.now() >= this.#endMs)
    );
  }

  affects({ parsed }: Staged): boolean {
    if (this.#names.has(parsed.name) || this.#replaced.has(parsed.name)) return true;
    if (this.#resources.near(parsed).length > 0) return true;
    // A VM that the batch redefines may give up what this one needs.
    return vmsNear(this.others, parsed).some(({ record }) => this.#names.has(record.vm));
  }

  add(accepted: Accepted): void {
    const { parsed, xml } = accepted.waiting.staged;
    this.accepted.push(accepted);
    this.#resources.add(parsed, parsed.name);
    this.#names.add(parsed.name);
    for (const vm of accepted.desired.replaces ?? []) this.#replaced.add(vm);
    this.#textLength += xml.length;
  }
}
