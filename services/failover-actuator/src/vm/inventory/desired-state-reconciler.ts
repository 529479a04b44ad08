import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { type DesiredVm, type NodeId, QuorateError, type VmId, type VmReport } from "@quorate/contracts";
import {
  desiredOf,
  followingRecord,
  isGivenUp,
  isOfPredecessor,
  type VmsLoop,
  recordChange,
  settingsAfter,
  type Inventory,
} from "@quorate/core-vm";
import { type Hypervisor, keepSnapshots } from "@quorate/host";
import type { ClusterRecords, DesiredWrite } from "./cluster-records.ts";
import { type Definitions, settingsOfDefinition } from "./definitions.ts";
import type { GateRuleset } from "../gates/ruleset.ts";
import { DomainRenamer } from "./domain-renamer.ts";

/** This many definitions of the maximum size fit into one message. */
const WRITES_AT_ONCE = 24;
const RETRY_MS = 2000;

interface Deps {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster" | "toHost">;
  readonly inventory: Inventory;
  readonly records: ClusterRecords;
  readonly definitions: Definitions;
  readonly ruleset: GateRuleset;
  readonly hypervisor: Hypervisor;
  otherNodes(): readonly NodeId[];
  logFailure(error: unknown, what: string): void;
}

/**
 * Reconciles this host's records with the cluster's. Each host applies the commands for its VMs, and the master commits
 * what the owners have confirmed or changed themselves. It runs whenever a report or the cluster's records change.
 */
export class DesiredStateReconciler {
  readonly #deps: Deps;
  /** The record lists that were processed already. A repeated report carries the same list object. */
  readonly #seen = new WeakSet<VmReport["records"]>();
  readonly #lastFailures = new Map<VmId, string>();
  readonly #names: DomainRenamer;
  readonly #own = new Task(() => this.#applyAll());
  readonly #cluster = new Task(() => this.#storeAll());

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#names = new DomainRenamer(deps);
  }

  onReport({ records }: VmReport): void {
    if (!this.#seen.has(records)) this.review();
    this.#seen.add(records);
  }

  review(): void {
    this.#own.run();
    this.#cluster.run();
  }

  close(): void {
    this.#own.close();
    this.#cluster.close();
  }

  /** Applies the pending commands to this host's records. Returns false if a retry is needed. */
  async #applyAll(): Promise<boolean> {
    const { inventory, records, vmLoop, logFailure } = this.#deps;
    // Before its first inspection, this host does not know whether a VM of that name runs here.
    if (vmLoop.host.instancesSeenAtUs === null) return false;
    // Domains are renamed first, so that a rename is confirmed only when the VM can start here.
    let isAllDone = await this.#names.follow(records.desired);
    const stored = inventory.ofHosts("record");
    for (const [vm, desired] of Object.entries(records.desired)) {
      if (this.#changeFor(desired, stored.get(vm)) === null) continue;
      try {
        if (!(await this.#apply(vm, desired))) isAllDone = false;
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

  #changeFor(desired: DesiredVm, stored = this.#deps.inventory.ofVm(desired.record.vm, "record")) {
    const { node, nodes, reports, isMaster } = this.#deps.vmLoop.cluster;
    // A confirmed entry is newer than all host records only if a disk lost them, or if the owner has not reported yet.
    const isOwn = stored?.node === node;
    if (desired.isConfirmed && !isOwn && nodes.some((each) => reports[each] === undefined)) return null;
    return recordChange(stored, desired, { node, nodes, isMaster });
  }

  async #apply(vm: VmId, desired: DesiredVm): Promise<boolean> {
    const { vmLoop, definitions, ruleset, hypervisor, otherNodes, records, logFailure } = this.#deps;
    const own = vmLoop.host.vms[vm]?.record ?? null;
    const { definition, wanted } = desired.record;
    const isNewHere = own === null || isOfPredecessor(own, desired);
    const isDefined = isNewHere || "definition" in settingsAfter(own.applied ?? 0, desired);
    let known = null;
    if (isDefined && wanted !== "undefined") {
      // The host on which `vm define` was issued has turned the autostart off already.
      const isFromElsewhere = definitions.peek(definition) === undefined;
      await yieldToEventLoop();
      known = await definitions.get(definition, otherNodes());
      const ran = isNewHere ? null : await definitions.find(own.definition, otherNodes()).catch(() => null);
      const followed = ran === null ? null : keepSnapshots(known.xml, ran.xml);
      if (followed !== null) known = await definitions.add(definitions.withConfig(followed));
      if (isNewHere && isFromElsewhere)
        await turnAutostartOff(hypervisor, vm).catch((error: unknown) =>
          logFailure(error, `the autostart of ${vm} is unknown`),
        );
    }
    // Either record may have changed while the definition was fetched.
    const now = vmLoop.host.vms[vm]?.record ?? null;
    if (desiredOf(records.desired, vm) !== desired || now?.definition !== own?.definition) return false;
    const change = this.#changeFor(desired);
    if (change === null) return true;
    const derived = known === null ? {} : settingsOfDefinition(known);
    vmLoop.toHost({ kind: "define", after: change.after, record: { ...change.record, ...derived } });
    if (vmLoop.host.vms[vm]?.record?.applied !== desired.serial) return false;
    if (known !== null) ruleset.addVm(vm, known.parsed);
    return true;
  }

  async #storeAll(): Promise<boolean> {
    const { vmLoop, inventory, records } = this.#deps;
    if (!vmLoop.cluster.isMaster || !records.isInUse) return true;
    const { basis, desired } = records;
    const changes: DesiredWrite[] = [];
    let isAllDone = true;
    const all = inventory.ofHosts("saved", vmLoop.cluster.replica);
    const mayRun = (old: VmId) => {
      const record = all.get(old)?.record;
      return (
        desiredOf(desired, old)?.record.wanted === "undefined" && (record === undefined || !isGivenUp(record))
      );
    };
    for (const [vm, stored] of all) {
      const next = followingRecord(stored, desiredOf(desired, vm), mayRun);
      if (next === null) continue;
      if (changes.length === WRITES_AT_ONCE) break;
      const xml = await missingText(this.#deps, next);
      // An entry without its text would be mistaken for complete, so it waits. The confirmation of a command does not
      // wait.
      if (xml === undefined && desiredOf(desired, vm)?.isConfirmed !== false) isAllDone = false;
      else changes.push({ desired: next, xml: xml ?? null });
    }
    if (changes.length === 0) return isAllDone;
    try {
      // A commit changes the records, which triggers another pass for the remaining entries.
      return (await records.commit(basis, changes, "upkeep")) && isAllDone;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      return false;
    }
  }
}

async function turnAutostartOff(hypervisor: Deps["hypervisor"], vm: VmId): Promise<void> {
  if ((await hypervisor.autostarting()).includes(vm)) await hypervisor.setAutostart(vm, false);
}

/** Returns the text to commit with the entry: null if none is needed, undefined if no reachable host has it. */
export async function missingText(
  { records, definitions }: Pick<Deps, "records" | "definitions">,
  { record: { vm, definition, wanted }, node }: DesiredVm,
): Promise<string | null | undefined> {
  if (wanted === "undefined" || records.hasDefinition(vm, definition)) return null;
  return (await definitions.text(definition, [node])) ?? undefined;
}

/**
 * Runs one pass at a time. It runs again at once if triggered during a pass, and after a delay if a pass left work
 * undone.
 */
class Task {
  readonly #pass: () => Promise<boolean>;
  #isRunning = false;
  #isDue = false;
  #isClosed = false;
  #retry: NodeJS.Timeout | undefined;

  constructor(pass: () => Promise<boolean>) {
    this.#pass = pass;
  }

  run(): void {
    this.#isDue = true;
    if (!this.#isClosed && !this.#isRunning) void this.#runAll();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    clearTimeout(this.#retry);
    let isDone = true;
    do {
      await yieldToEventLoop();
      this.#isDue = false;
      if (!this.#isClosed) isDone = await this.#pass();
    } while (this.#isDue && !this.#isClosed);
    this.#isRunning = false;
    if (!isDone && !this.#isClosed) this.#retry = setTimeout(() => this.run(), RETRY_MS);
  }
}
