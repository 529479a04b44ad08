import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import {
  type DesiredVm,
  type NodeId,
  QuorateError,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import { CommandApplier, Upkeep, type VmsLoop } from "@quorate/core-vm";
import type { Hypervisor } from "@quorate/host";
import type { DiskPresence } from "@quorate/host/resources";
import type { ClusterRecords } from "./cluster-records.ts";
import { type Definitions, type KnownDefinition, settingsOfDefinition } from "./definitions.ts";
import type { GateRuleset } from "../gates/ruleset.ts";
import { DomainRenamer } from "./domain-renamer.ts";

const RETRY_MS = 2000;

interface Deps {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster" | "inventory" | "toHost">;
  readonly records: Pick<
    ClusterRecords,
    "exist" | "basis" | "desired" | "hasDefinition" | "isUnreadable" | "commit"
  >;
  readonly definitions: Definitions;
  readonly ruleset: Pick<GateRuleset, "addVm">;
  readonly hypervisor: Pick<Hypervisor, "setAutostart" | "isAbsent" | "renamePersistent">;
  readonly presence: Pick<DiskPresence, "keepExistingSnapshots">;
  otherNodes(): readonly NodeId[];
  logFailure(error: unknown, what: string): void;
}

/**
 * Fetches, renames and commits for `CommandApplier` and `Upkeep`, which reconcile this host's records with the cluster's.
 * It runs whenever a report or the cluster's records change.
 */
export class DesiredStateReconciler {
  readonly #deps: Deps;
  /** The record lists that were processed already. A repeated report carries the same list object. */
  readonly #seen = new WeakSet<VmReport["records"]>();
  readonly #lastFailures = new Map<VmId, string>();
  readonly #names: DomainRenamer;
  readonly #applier: CommandApplier;
  readonly #upkeep: Upkeep;
  readonly #jobs = [this.#job(() => this.#applyAll()), this.#job(() => this.#storeAll())];
  #isClosed = false;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#names = new DomainRenamer(deps);
    this.#applier = new CommandApplier(deps.vmLoop);
    this.#upkeep = new Upkeep(deps.vmLoop, deps.records);
  }

  onReport({ records }: VmReport): void {
    if (!this.#seen.has(records)) this.review();
    this.#seen.add(records);
  }

  review(): void {
    for (const job of this.#jobs) job.run();
  }

  close(): void {
    this.#isClosed = true;
    for (const job of this.#jobs) void job.close();
  }

  /** A pass returns false if it needs a retry. It yields first, so that it sees all messages that arrived together. */
  #job(pass: () => Promise<boolean>): BackgroundJob {
    const afterYield = async () => {
      await yieldToEventLoop();
      return this.#isClosed || (await pass());
    };
    return new BackgroundJob(afterYield, { retryMs: RETRY_MS });
  }

  async #applyAll(): Promise<boolean> {
    const { records, logFailure } = this.#deps;
    if (!this.#applier.isReady) return false;
    // Domains are renamed first, so that a rename is confirmed only when the VM can start here.
    let isAllDone = await this.#names.follow(records.desired);
    for (const desired of this.#applier.pending()) {
      const { vm } = desired.record;
      await yieldToEventLoop();
      if (this.#isClosed) break;
      try {
        if (!(await this.#apply(desired))) isAllDone = false;
        this.#lastFailures.delete(vm);
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        if (this.#lastFailures.get(vm) !== error.message)
          logFailure(error, `a command for ${vm} is not done yet`);
        this.#lastFailures.set(vm, error.message);
        isAllDone = false;
      }
    }
    return isAllDone;
  }

  async #apply(desired: DesiredVm): Promise<boolean> {
    const preparation = this.#applier.prepare(desired);
    const { needsDefinition, previous } = preparation;
    const known = needsDefinition ? await this.#fetchDefinition(desired.record, previous) : null;
    const outcome = this.#applier.apply(preparation, known === null ? {} : settingsOfDefinition(known));
    if (outcome === "applied" && known !== null) this.#deps.ruleset.addVm(desired.record.vm, known.parsed);
    return outcome !== "try-again";
  }

  async #fetchDefinition(
    { vm, definition, chosenImages }: VmRecord,
    previous: VmRecord | null,
  ): Promise<KnownDefinition> {
    const { definitions, hypervisor, otherNodes, logFailure } = this.#deps;
    // The host on which `vm define` was issued has turned the autostart off already.
    const isFromElsewhere = definitions.peek(definition) === undefined;
    const known = await definitions.get(definition, otherNodes());
    if (previous === null) {
      if (isFromElsewhere)
        await hypervisor
          .setAutostart(known.parsed, false)
          .catch((error: unknown) => logFailure(error, `the autostart of ${vm} is unknown`));
      return known;
    }
    // The administrator may have chosen the image below an overlay.
    if (chosenImages !== undefined) return known;
    const ran = await definitions.find(previous.definition, otherNodes()).catch(() => null);
    const followed =
      ran === null ? null : await this.#deps.presence.keepExistingSnapshots(known.xml, ran.xml);
    return followed === null ? known : await definitions.add(definitions.withConfig(followed));
  }

  async #storeAll(): Promise<boolean> {
    const commit = this.#upkeep.begin();
    if (commit === null) return true;
    for (const entry of commit.entries) {
      if (commit.isFull) break;
      commit.add(entry, await missingText(this.#deps, entry));
    }
    if (commit.changes.length === 0) return false;
    try {
      return (await this.#deps.records.commit(commit.basis, commit.changes, "upkeep")) && !commit.lacksText;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      return false;
    }
  }
}

/** Returns the text to commit with the entry: null if none is needed, undefined if no reachable host has it. */
export async function missingText(
  {
    records,
    definitions,
  }: {
    records: Pick<ClusterRecords, "hasDefinition">;
    definitions: Pick<Definitions, "text">;
  },
  { record: { vm, definition, wanted }, node }: DesiredVm,
): Promise<string | null | undefined> {
  if (wanted === "undefined" || records.hasDefinition(vm, definition)) return null;
  return (await definitions.text(definition, [node])) ?? undefined;
}
