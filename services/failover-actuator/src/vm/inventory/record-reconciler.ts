import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { featureOfStorage, type NodeId, type VmRecord, type VmAssignment } from "@quorate/contracts";
import type { VmsLoop, VmHostState } from "@quorate/core-vm";
import {
  type Definitions,
  addRecordToRuleset,
  type KnownDefinition,
  recordsToGate,
  relocatabilityOf,
  storagesOf,
} from "./definitions.ts";
import type { GateRuleset } from "../gates/ruleset.ts";

const UPDATE_RETRY_MS = 10_000;

export interface RecordReconcilerOptions {
  readonly vmLoop: Pick<VmsLoop, "host" | "toHost">;
  readonly definitions: Definitions;
  readonly ruleset: GateRuleset;
  likelyHolders(): readonly NodeId[];
  logFailure(error: unknown, what: string): void;
}

/** Whether the VM has a process on this host, or may be about to get one. */
export function isActive({ vms, orders }: Readonly<VmHostState>, vm: string): boolean {
  const { instance = null, record = null } = vms[vm] ?? {};
  const kind = orders[vm]?.order.kind;
  return instance !== null || record?.released === null || kind === "run" || kind === "incoming";
}

/**
 * An older version ignores storage marks. It records such a VM as not gated, and perhaps with other storages, but leaves
 * `started.gated` set for an instance that it has started without a fence.
 */
function afterOlderVersion({ gated, started }: VmRecord, { parsed }: KnownDefinition): Partial<VmRecord> {
  const storages = storagesOf(parsed);
  if (gated || storages.every((storage) => featureOfStorage(storage) === null)) return {};
  return started == null ? { storages } : { storages, started: { ...started, gated: false } };
}

/**
 * Keeps the gate's ruleset in line with this host's records, and the records in line with the current configuration.
 */
export class RecordReconciler {
  readonly #options: RecordReconcilerOptions;
  /** The earliest time for the next update of the definitions. It is infinite while an update is running. */
  #nextUpdateAtMs = 0;

  constructor(options: RecordReconcilerOptions) {
    this.#options = options;
  }

  /**
   * Gates all recorded VMs at startup, whatever their desired state. It uses only local definitions, as no peer can be
   * asked yet.
   */
  async gateRecordedVms(): Promise<void> {
    const { vmLoop, definitions, ruleset, logFailure } = this.#options;
    for (const record of recordsToGate(Object.values(vmLoop.host.vms).flatMap((vm) => vm.record ?? []))) {
      try {
        await addRecordToRuleset(record, ruleset, (digest) => definitions.find(digest, []));
      } catch (error) {
        logFailure(error, `${record.vm} is not in the packet filter`);
      }
    }
    await ruleset
      .load()
      .catch((error: unknown) => logFailure(error, "the packet filter for VMs is not loaded"));
  }

  /**
   * Prefetches the definitions that the orders need, and adds them to the ruleset before the core acts on the orders.
   */
  fetchFor({ orders }: VmAssignment): void {
    const { vmLoop, definitions, ruleset, likelyHolders, logFailure } = this.#options;
    for (const order of orders) {
      if (order.kind !== "run" && order.kind !== "incoming") continue;
      const { vm, definition } = order.record;
      // A VM that is about to start may have been redefined on another host since it was added to the ruleset.
      const runsHere = (vmLoop.host.vms[vm]?.instance ?? null) !== null;
      if (runsHere && ruleset.has(vm) && definitions.peek(definition) !== undefined) continue;
      const find = (digest: string) => definitions.find(digest, likelyHolders());
      void addRecordToRuleset(order.record, ruleset, find).catch((error: unknown) =>
        logFailure(error, `${vm} is not in the packet filter yet`),
      );
    }
  }

  /** Updates the records, because whether a VM's disks allow a failover also depends on the configuration. */
  review(): void {
    for (const { record, known } of this.#own()) {
      const { storage, gated, fencedByStorage } = record;
      const relocatability = relocatabilityOf(known.parsed);
      if (!this.#options.definitions.isConfigured(known)) void this.#reconfigure();
      else if (
        relocatability.storage !== storage ||
        relocatability.gated !== gated ||
        // An older host or master drops this field.
        (relocatability.fencedByStorage === true && fencedByStorage !== true)
      )
        this.#define(record, { ...relocatability, ...afterOlderVersion(record, known) });
    }
  }

  /**
   * Rewrites definitions to the current storage settings, with effect from each VM's next start. It
   * yields before each one, because parsing blocks the event loop, which also renews the leases.
   */
  async #reconfigure(): Promise<void> {
    const { definitions, logFailure } = this.#options;
    if (performance.now() < this.#nextUpdateAtMs) return;
    this.#nextUpdateAtMs = Number.POSITIVE_INFINITY;
    let hasFailed = false;
    for (const { record, known } of this.#own()) {
      if (definitions.isConfigured(known)) continue;
      await yieldToEventLoop();
      try {
        const xml = definitions.reconfigured(known);
        if (xml === null) continue;
        const { digest, parsed } = await definitions.add(xml);
        const now = this.#own().find((each) => each.record.vm === record.vm)?.record;
        if (now?.definition === known.digest)
          this.#define(now, { ...relocatabilityOf(parsed), definition: digest });
      } catch (error) {
        hasFailed = true;
        logFailure(error, `the definition of ${record.vm} does not have the current storage settings yet`);
      }
    }
    this.#nextUpdateAtMs = hasFailed ? performance.now() + UPDATE_RETRY_MS : 0;
  }

  /** The records that this host may write, with their parsed definitions. */
  #own(): { readonly record: VmRecord; readonly known: KnownDefinition }[] {
    const { vmLoop, definitions } = this.#options;
    return Object.values(vmLoop.host.vms).flatMap(({ record }) => {
      const known = record === null ? undefined : definitions.peek(record.definition);
      if (record === null || known === undefined) return [];
      // The VM was forgotten, or handed over to another host.
      const isOver = record.wanted === "undefined" || (record.released?.to ?? null) !== null;
      return isOver ? [] : [{ record, known }];
    });
  }

  #define(record: VmRecord, change: Partial<VmRecord>): void {
    const { placement: _, revision: __, released: ___, ...settings } = record;
    this.#options.vmLoop.toHost({ kind: "define", record: { ...settings, ...change } });
  }
}
