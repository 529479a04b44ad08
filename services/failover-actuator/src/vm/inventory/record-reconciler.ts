import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { NodeId, VmRecord, VmAssignment } from "@quorate/contracts";
import {
  domainStateOf,
  correcting,
  correctionOf,
  isCorrectable,
  type VmsLoop,
  type VmHostState,
} from "@quorate/core-vm";
import {
  type Definitions,
  addRecordToRuleset,
  type KnownDefinition,
  recordsToGate,
  relocatabilityOf,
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
export function isActive(host: Readonly<VmHostState>, vm: string): boolean {
  const [record, kind] = [host.vms[vm]?.record, host.orders[vm]?.order.kind];
  return (
    domainStateOf(host, vm) !== null || record?.released === null || kind === "run" || kind === "incoming"
  );
}

/**
 * Keeps the gate's ruleset in line with this host's records, and the records in line with the current configuration.
 */
export class RecordReconciler {
  readonly #options: RecordReconcilerOptions;
  /** The earliest time for the next update of the definitions. It is infinite while an update is running. */
  #nextUpdateAtMs = 0;
  /** The records that were found to need no change under these storage settings. */
  #checked: { config: object | null; records: WeakSet<VmRecord> } = { config: null, records: new WeakSet() };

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
      ruleset.require();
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
    const { vmLoop, definitions } = this.#options;
    if (this.#checked.config !== definitions.storageConfig)
      this.#checked = { config: definitions.storageConfig, records: new WeakSet() };
    for (const { record, known } of this.#own()) {
      if (this.#checked.records.has(record)) continue;
      if (!definitions.isConfigured(known)) {
        void this.#reconfigure();
        continue;
      }
      const change = correctionOf(record, relocatabilityOf(known.parsed));
      if (change === null) this.#checked.records.add(record);
      else vmLoop.toHost(correcting(record, change));
    }
  }

  /**
   * Rewrites definitions to the current storage settings, with effect from each VM's next start. It
   * yields before each one, because parsing blocks the event loop, which also renews the leases.
   */
  async #reconfigure(): Promise<void> {
    const { vmLoop, definitions, logFailure } = this.#options;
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
        const now = vmLoop.host.vms[record.vm]?.record ?? null;
        if (now?.definition === known.digest && isCorrectable(now))
          vmLoop.toHost(correcting(now, { ...relocatabilityOf(parsed), definition: digest }));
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
      return record !== null && known !== undefined && isCorrectable(record) ? [{ record, known }] : [];
    });
  }
}
