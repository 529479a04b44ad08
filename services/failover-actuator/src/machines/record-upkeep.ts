import { setImmediate as nextTurn } from "node:timers/promises";
import type { NodeId, VmRecord, VmAssignment } from "@quorate/contracts";
import type { VmsLoop, VmHostState } from "@quorate/core-failover";
import {
  type Definitions,
  holdRecord,
  type KnownDefinition,
  recordsToHold,
  relocatabilityOf,
} from "./definitions.ts";
import type { GateHolder } from "./gate-holder.ts";

const REFIT_AGAIN_MS = 10_000;

export interface RecordUpkeepOptions {
  readonly machines: Pick<VmsLoop, "host" | "toHost">;
  readonly definitions: Definitions;
  readonly holder: GateHolder;
  likelyHolders(): readonly NodeId[];
  complain(error: unknown, what: string): void;
}

/** Whether the VM has a process on this host, or may be about to get one. */
export function isActive({ vms, orders }: Readonly<VmHostState>, vm: string): boolean {
  const { copy = null, record = null } = vms[vm] ?? {};
  const kind = orders[vm]?.order.kind;
  return copy !== null || record?.released === null || kind === "run" || kind === "incoming";
}

/**
 * Keeps the gate's ruleset in line with this host's records, and the records in line with the current configuration.
 */
export class RecordUpkeep {
  readonly #options: RecordUpkeepOptions;
  /** The earliest time for the next update of storage networks. It is infinite while an update is running. */
  #refitAtMs = 0;

  constructor(options: RecordUpkeepOptions) {
    this.#options = options;
  }

  /**
   * Gates all recorded VMs at startup, whatever their desired state. It uses only local definitions, as no peer can be
   * asked yet.
   */
  async holdKnown(): Promise<void> {
    const { machines, definitions, holder, complain } = this.#options;
    for (const record of recordsToHold(Object.values(machines.host.vms).flatMap((vm) => vm.record ?? []))) {
      try {
        await holdRecord(record, holder, (digest) => definitions.find(digest, []));
      } catch (error) {
        complain(error, `${record.vm} is not in the packet filter`);
      }
    }
    await holder.load().catch((error: unknown) => complain(error, "the packet filter for VMs is not loaded"));
  }

  /**
   * Prefetches the definitions that the orders need, and adds them to the ruleset before the core acts on the orders.
   */
  fetchFor({ orders }: VmAssignment): void {
    const { machines, definitions, holder, likelyHolders, complain } = this.#options;
    for (const order of orders) {
      if (order.kind !== "run" && order.kind !== "incoming") continue;
      const { vm, definition } = order.record;
      // A VM that is about to start may have been redefined on another host since it was added to the ruleset.
      const runsHere = (machines.host.vms[vm]?.copy ?? null) !== null;
      if (runsHere && holder.has(vm) && definitions.peek(definition) !== undefined) continue;
      const find = (digest: string) => definitions.find(digest, likelyHolders());
      void holdRecord(order.record, holder, find).catch((error: unknown) =>
        complain(error, `${vm} is not in the packet filter yet`),
      );
    }
  }

  /** Updates the records, because whether a VM's disks allow a failover also depends on the configuration. */
  review(): void {
    for (const { record, known } of this.#own()) {
      const { storage, gated } = record;
      const fit = relocatabilityOf(known.meaning);
      if (!this.#options.definitions.isFit(known)) void this.#refit();
      else if (fit.storage !== storage || fit.gated !== gated) this.#define(record, fit);
    }
  }

  /**
   * Rewrites definitions to name the currently configured storage networks, with effect from each VM's next start. It
   * yields before each one, because parsing blocks the event loop, which also renews the leases.
   */
  async #refit(): Promise<void> {
    const { definitions, complain } = this.#options;
    if (performance.now() < this.#refitAtMs) return;
    this.#refitAtMs = Number.POSITIVE_INFINITY;
    let hasFailed = false;
    for (const { record, known } of this.#own()) {
      if (definitions.isFit(known)) continue;
      await nextTurn();
      try {
        const xml = definitions.refit(known);
        if (xml === null) continue;
        const { digest, meaning } = await definitions.add(xml);
        const now = this.#own().find((each) => each.record.vm === record.vm)?.record;
        if (now?.definition === known.digest)
          this.#define(now, { ...relocatabilityOf(meaning), definition: digest });
      } catch (error) {
        hasFailed = true;
        complain(error, `the definition of ${record.vm} does not name the networks of its storage yet`);
      }
    }
    this.#refitAtMs = hasFailed ? performance.now() + REFIT_AGAIN_MS : 0;
  }

  /** The records that this host may write, with their parsed definitions. */
  #own(): { readonly record: VmRecord; readonly known: KnownDefinition }[] {
    const { machines, definitions } = this.#options;
    return Object.values(machines.host.vms).flatMap(({ record }) => {
      const known = record === null ? undefined : definitions.peek(record.definition);
      if (record === null || known === undefined) return [];
      // The VM was forgotten, or handed over to another host.
      const isOver = record.wanted === "undefined" || (record.released?.to ?? null) !== null;
      return isOver ? [] : [{ record, known }];
    });
  }

  #define(record: VmRecord, change: Partial<VmRecord>): void {
    const { placement: _, revision: __, released: ___, ...wish } = record;
    this.#options.machines.toHost({ kind: "define", record: { ...wish, ...change } });
  }
}
