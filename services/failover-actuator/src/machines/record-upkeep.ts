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

/** Gates and definitions follow the records of this host, and records follow what the definitions mean by now. */
export class RecordUpkeep {
  readonly #options: RecordUpkeepOptions;
  /** Not before; never while it is under way. */
  #refitAtMs = 0;

  constructor(options: RecordUpkeepOptions) {
    this.#options = options;
  }

  /** At the start, when nobody else can be asked yet: shut from the first moment on, whoever wants what. */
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

  /** What an order needs is fetched while it is still being considered. */
  fetchFor({ orders }: VmAssignment): void {
    const { machines, definitions, holder, likelyHolders, complain } = this.#options;
    for (const order of orders) {
      if (order.kind !== "run" && order.kind !== "incoming") continue;
      const { vm, definition } = order.record;
      // A VM that is about to start may have been defined anew on another host since it was held here.
      const runsHere = (machines.host.vms[vm]?.copy ?? null) !== null;
      if (runsHere && holder.has(vm) && definitions.peek(definition) !== undefined) continue;
      const find = (digest: string) => definitions.find(digest, likelyHolders());
      void holdRecord(order.record, holder, find).catch((error: unknown) =>
        complain(error, `${vm} is not in the packet filter yet`),
      );
    }
  }

  /** What a machine's disks are to a failover depends on the configuration too: its record says so by the newest one. */
  review(): void {
    for (const { record, known } of this.#own()) {
      const { storage, gated } = record;
      const fit = relocatabilityOf(known.meaning);
      if (!this.#options.definitions.isFit(known)) void this.#refit();
      else if (fit.storage !== storage || fit.gated !== gated) this.#define(record, fit);
    }
  }

  /**
   * Has definitions name the networks of their storage as they are configured now; what runs is as it was until its next
   * start. One by one: every reading takes this process's time, and leases are kept by it.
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

  /** The records that are this host's to write, with what they mean. */
  #own(): { readonly record: VmRecord; readonly known: KnownDefinition }[] {
    const { machines, definitions } = this.#options;
    return Object.values(machines.host.vms).flatMap(({ record }) => {
      const known = record === null ? undefined : definitions.peek(record.definition);
      if (record === null || known === undefined) return [];
      // Another host's by now, or nobody's.
      const isOver = record.wanted === "undefined" || (record.released?.to ?? null) !== null;
      return isOver ? [] : [{ record, known }];
    });
  }

  #define(record: VmRecord, change: Partial<VmRecord>): void {
    const { placement: _, revision: __, released: ___, ...wish } = record;
    this.#options.machines.toHost({ kind: "define", record: { ...wish, ...change } });
  }
}
