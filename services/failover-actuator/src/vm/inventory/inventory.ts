import type { NodeId, VmRecord, VmReport } from "@quorate/contracts";
import { compareRecords, type VmsLoop, withDesired } from "@quorate/core-vm";

export interface StoredRecord {
  readonly node: NodeId;
  readonly record: VmRecord;
}

/** A view of all VMs in the cluster, from this host's current records and the other hosts' reports. */
export class Inventory {
  readonly #vmLoop: Pick<VmsLoop, "host" | "relocator">;

  constructor(vmLoop: Pick<VmsLoop, "host" | "relocator">) {
    this.#vmLoop = vmLoop;
  }

  /** The newest report of each node. */
  get reports(): VmReport[] {
    return Object.values(this.#vmLoop.relocator.reports).sort((left, right) => left.node - right.node);
  }

  /**
   * Returns the newest record of each VM, running or not, with pending commands applied, and the node that stores it.
   * `replica` supplies the records of nodes that have not reported to this process.
   */
  all(replica: readonly StoredRecord[] = []): StoredRecord[] {
    const newest = this.ofHosts("record", replica);
    for (const [vm, desired] of Object.entries(this.#vmLoop.relocator.desired?.vms ?? {}))
      newest.set(vm, withDesired(newest.get(vm), desired));
    return [...newest.values()];
  }

  /**
   * Returns the newest record of each VM without pending commands. `own` selects this host's records in memory or on
   * disk.
   */
  ofHosts(own: "record" | "saved", replica: readonly StoredRecord[] = []): Map<string, StoredRecord> {
    return this.#newest(own, replica, null);
  }

  /** Like `ofHosts`, for one VM. */
  ofVm(vm: string, own: "record" | "saved", replica: readonly StoredRecord[] = []): StoredRecord | undefined {
    return this.#newest(own, replica, vm).get(vm);
  }

  #newest(
    own: "record" | "saved",
    replica: readonly StoredRecord[],
    only: string | null,
  ): Map<string, StoredRecord> {
    const { config, vms } = this.#vmLoop.host;
    const newest = new Map<string, StoredRecord>();
    const consider = (node: NodeId, record: VmRecord | null) => {
      if (record === null || (only !== null && record.vm !== only)) return;
      const known = newest.get(record.vm);
      if (known === undefined || compareRecords(record, known.record) > 0)
        newest.set(record.vm, { node, record });
    };
    for (const facts of Object.values(vms)) consider(config.node, facts[own]);
    for (const { node, records } of this.reports)
      if (node !== config.node) for (const record of records) consider(node, record);
    for (const { node, record } of replica) if (node !== config.node) consider(node, record);
    return newest;
  }

  /** Returns a VM's record. An order's record comes first, because an arriving VM is not in this host's records yet. */
  recordOf(vm: string): VmRecord | null {
    const order = this.#vmLoop.host.orders[vm]?.order;
    if (order?.kind === "run" || order?.kind === "incoming") return order.record;
    return this.all().find(({ record }) => record.vm === vm)?.record ?? null;
  }
}
