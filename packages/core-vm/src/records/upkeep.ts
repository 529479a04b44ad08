/** The master's part in reconciling: it commits what the owners have confirmed or changed themselves (ADR 51). */
import type { DesiredVm, VmId } from "@quorate/contracts";
import type { DesiredVms } from "../cluster/cluster-vms.ts";
import { desiredOf, followingRecord } from "../desired.ts";
import type { VmsLoop } from "../loop.ts";
import { isGivenUp } from "../placement.ts";
import type { DesiredWrite, RecordsBasis, RecordsCache } from "./cache.ts";
import { ChangedVms } from "./changed-vms.ts";

type Loop = Pick<VmsLoop, "host" | "cluster" | "inventory">;
type Records = Pick<RecordsCache, "exist" | "basis" | "desired" | "isUnreadable">;

/**
 * A commit is full at this many characters, which are some 400 entries without texts. Every host parses them in one go,
 * in the thread that renews its gates.
 */
const COMMIT_SIZE = 256_000;

export class Upkeep {
  readonly #loop: Loop;
  readonly #records: Records;
  readonly #changed: ChangedVms;
  /** The VMs that have changed, until their entries are seen to be up to date. */
  readonly #open = new Set<VmId>();

  constructor(loop: Loop, records: Records) {
    this.#loop = loop;
    this.#records = records;
    this.#changed = new ChangedVms(loop);
  }

  /** Begins the next commit. Returns null if there is nothing to commit. */
  begin(): UpkeepCommit | null {
    if (!this.#loop.cluster.isMaster || !this.#records.exist) return null;
    const { basis, desired } = this.#records;
    for (const vm of this.#changed.take()) this.#open.add(vm);
    const mayRun = (old: VmId) => {
      const record = this.#savedRecord(old)?.record;
      const isForgotten = desiredOf(desired, old)?.record.wanted === "undefined";
      return isForgotten && (record === undefined || !isGivenUp(record));
    };
    const entries: DesiredVm[] = [];
    for (const vm of this.#open) {
      // It may hold a command, which an entry that follows from its predecessor would undo.
      if (this.#records.isUnreadable(vm)) continue;
      const [stored, before] = [this.#savedRecord(vm), desiredOf(desired, vm)];
      const next = stored === undefined ? null : followingRecord(stored, before, mayRun);
      if (next !== null) entries.push(next);
      // The entry of a successor also depends on the VMs that it replaces.
      else if ((before?.replaces ?? []).length === 0) this.#open.delete(vm);
    }
    return entries.length === 0 ? null : new UpkeepCommit(basis, desired, entries);
  }

  #savedRecord(vm: VmId) {
    return this.#loop.inventory.ofVm(vm, "saved", this.#loop.cluster.replica);
  }
}

/** Collects entries and their texts until the commit is full. The commit then causes another pass for the rest. */
export class UpkeepCommit {
  readonly basis: RecordsBasis;
  /** The entries that are due, to be passed to `add` in turn. */
  readonly entries: readonly DesiredVm[];
  readonly changes: DesiredWrite[] = [];
  /** An entry was left out because no reachable host has its text. */
  lacksText = false;
  readonly #before: DesiredVms;
  #size = 0;

  constructor(basis: RecordsBasis, before: DesiredVms, entries: readonly DesiredVm[]) {
    this.basis = basis;
    this.#before = before;
    this.entries = entries;
  }

  get isFull(): boolean {
    return this.#size >= COMMIT_SIZE;
  }

  /** `xml` is null if the entry needs no text, and undefined if its text is missing. */
  add(desired: DesiredVm, xml: string | null | undefined): void {
    // An entry without its text would be mistaken for complete, so it waits. The confirmation of a command does not.
    if (xml === undefined && desiredOf(this.#before, desired.record.vm)?.isConfirmed !== false) {
      this.lacksText = true;
      return;
    }
    this.changes.push({ desired, xml: xml ?? null });
    this.#size += JSON.stringify(desired).length + (xml?.length ?? 0);
  }
}
