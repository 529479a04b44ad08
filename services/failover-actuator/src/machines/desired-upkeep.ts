import { setImmediate as nextTurn } from "node:timers/promises";
import { type DesiredVm, type NodeId, QuorateError, type VmId, type VmReport } from "@quorate/contracts";
import {
  desiredOf,
  followingRecord,
  isGivenUp,
  isOfPredecessor,
  type VmsLoop,
  recordChange,
  settingsAfter,
} from "@quorate/core-failover";
import { type Hypervisor, keepSnapshots } from "@quorate/host";
import type { ClusterRecords, DesiredWrite } from "./cluster-records.ts";
import { type Definitions, settingsOfDefinition } from "./definitions.ts";
import type { GateHolder } from "./gate-holder.ts";
import type { Inventory } from "./inventory.ts";
import { KeptNames } from "./kept-names.ts";

/** So many definitions fit into one message at their largest. */
const WRITES_AT_ONCE = 24;
const RETRY_MS = 2000;

interface Parts {
  readonly machines: Pick<VmsLoop, "host" | "relocator" | "toHost">;
  readonly inventory: Inventory;
  readonly records: ClusterRecords;
  readonly definitions: Definitions;
  readonly holder: GateHolder;
  readonly hypervisor: Hypervisor;
  otherNodes(): readonly NodeId[];
  complain(error: unknown, what: string): void;
}

/**
 * Keeps this host's records and the cluster's in step: the host takes over the commands, and the master stores what the
 * owners have confirmed or have changed by themselves. It runs when a report or the cluster's records have changed.
 */
export class DesiredUpkeep {
  readonly #parts: Parts;
  /** A repeated report brings the same list. */
  readonly #seen = new WeakSet<VmReport["records"]>();
  readonly #complaints = new Map<VmId, string>();
  readonly #names: KeptNames;
  readonly #own = new Task(() => this.#applyAll());
  readonly #cluster = new Task(() => this.#storeAll());

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#names = new KeptNames(parts);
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

  /** Says whether everything was done. */
  async #applyAll(): Promise<boolean> {
    const { inventory, records, machines, complain } = this.#parts;
    // Until it has looked, this host does not know whether a VM of that name runs here.
    if (machines.host.instancesSeenAtUs === null) return false;
    // First, so that a rename is confirmed only when the VM can start here.
    let isAllDone = await this.#names.follow(records.desired);
    const kept = inventory.ofHosts("record");
    for (const [vm, desired] of Object.entries(records.desired)) {
      if (this.#changeFor(desired, kept.get(vm)) === null) continue;
      try {
        if (!(await this.#apply(vm, desired))) isAllDone = false;
        this.#complaints.delete(vm);
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        if (this.#complaints.get(vm) !== error.message)
          complain(error, `a command for ${vm} is not done yet`);
        this.#complaints.set(vm, error.message);
        isAllDone = false;
      }
    }
    return isAllDone;
  }

  #changeFor(desired: DesiredVm, kept = this.#parts.inventory.ofVm(desired.record.vm, "record")) {
    const { config, reports, judgement } = this.#parts.machines.relocator;
    const { node, nodes } = config;
    // A confirmed entry is newer than all records only if a disk lost them, or if the owner has not been heard yet.
    const isOwn = kept?.node === node;
    if (desired.isConfirmed && !isOwn && nodes.some((each) => reports[each] === undefined)) return null;
    return recordChange(kept, desired, { node, nodes, isMaster: judgement?.master === true });
  }

  async #apply(vm: VmId, desired: DesiredVm): Promise<boolean> {
    const { machines, definitions, holder, hypervisor, otherNodes, records, complain } = this.#parts;
    const own = machines.host.vms[vm]?.record ?? null;
    const { definition, wanted } = desired.record;
    const isNewHere = own === null || isOfPredecessor(own, desired);
    const isDefined = isNewHere || "definition" in settingsAfter(own.applied ?? 0, desired);
    let known = null;
    if (isDefined && wanted !== "undefined") {
      // The host on which a definition was given has turned the autostart off already.
      const isFromElsewhere = definitions.peek(definition) === undefined;
      await nextTurn();
      known = await definitions.get(definition, otherNodes());
      const ran = isNewHere ? null : await definitions.find(own.definition, otherNodes()).catch(() => null);
      const followed = ran === null ? null : keepSnapshots(known.xml, ran.xml);
      if (followed !== null) known = await definitions.add(definitions.fit(followed));
      if (isNewHere && isFromElsewhere)
        await turnAutostartOff(hypervisor, vm).catch((error: unknown) =>
          complain(error, `the autostart of ${vm} is unknown`),
        );
    }
    // Either side may have changed while the definition was fetched.
    const now = machines.host.vms[vm]?.record ?? null;
    if (desiredOf(records.desired, vm) !== desired || now?.definition !== own?.definition) return false;
    const change = this.#changeFor(desired);
    if (change === null) return true;
    const derived = known === null ? {} : settingsOfDefinition(known);
    machines.toHost({ kind: "define", after: change.after, record: { ...change.record, ...derived } });
    if (machines.host.vms[vm]?.record?.applied !== desired.serial) return false;
    if (known !== null) holder.hold(vm, known.meaning);
    return true;
  }

  async #storeAll(): Promise<boolean> {
    const { machines, inventory, records } = this.#parts;
    if (machines.relocator.judgement?.master !== true || !records.isInUse) return true;
    const { basis, desired } = records;
    const changes: DesiredWrite[] = [];
    let isAllDone = true;
    const all = inventory.ofHosts("saved", machines.relocator.replica);
    const mayRun = (old: VmId) => {
      const record = all.get(old)?.record;
      return (
        desiredOf(desired, old)?.record.wanted === "undefined" && (record === undefined || !isGivenUp(record))
      );
    };
    for (const [vm, kept] of all) {
      const next = followingRecord(kept, desiredOf(desired, vm), mayRun);
      if (next === null) continue;
      if (changes.length === WRITES_AT_ONCE) break;
      const xml = await missingText(this.#parts, next);
      // An entry without its text would be taken for complete. A command is confirmed all the same.
      if (xml === undefined && desiredOf(desired, vm)?.isConfirmed !== false) isAllDone = false;
      else changes.push({ desired: next, xml: xml ?? null });
    }
    if (changes.length === 0) return isAllDone;
    try {
      // A commit changes the records, which runs this again for the rest.
      return (await records.commit(basis, changes, "upkeep")) && isAllDone;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      return false;
    }
  }
}

async function turnAutostartOff(hypervisor: Parts["hypervisor"], vm: VmId): Promise<void> {
  if ((await hypervisor.autostarting()).includes(vm)) await hypervisor.setAutostart(vm, false);
}

/** The text that has to be committed with the entry. Null: none has to. Undefined: no host that answers has it. */
export async function missingText(
  { records, definitions }: Pick<Parts, "records" | "definitions">,
  { record: { vm, definition, wanted }, node }: DesiredVm,
): Promise<string | null | undefined> {
  if (wanted === "undefined" || records.hasDefinition(vm, definition)) return null;
  return (await definitions.text(definition, [node])) ?? undefined;
}

/** Runs one pass at a time, again if asked meanwhile, and later again if a pass left something undone. */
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
      await nextTurn();
      this.#isDue = false;
      if (!this.#isClosed) isDone = await this.#pass();
    } while (this.#isDue && !this.#isClosed);
    this.#isRunning = false;
    if (!isDone && !this.#isClosed) this.#retry = setTimeout(() => this.run(), RETRY_MS);
  }
}
