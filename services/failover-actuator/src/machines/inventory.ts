import type { NodeId, VmRecord, VmReport } from "@quorate/contracts";
import { compareRecords, type VmsLoop, withDesired } from "@quorate/core-failover";

export interface KeptRecord {
  readonly node: NodeId;
  readonly record: VmRecord;
}

/** A view of all VMs in the cluster, from this host's current records and the other hosts' reports. */
export class Inventory {
  readonly #machines: Pick<VmsLoop, "host" | "relocator">;

  constructor(machines: Pick<VmsLoop, "host" | "relocator">) {
    this.#machines = machines;
  }

  /** The newest report of each node. */
  get reports(): VmReport[] {
    return Object.values(this.#machines.relocator.reports).sort((left, right) => left.node - right.node);
  }

  /**
   * Returns the newest record of each VM, running or not, with pending commands applied, and the node that stores it.
   * `replica` supplies the records of nodes that have not reported to this process.
   */
  all(replica: readonly KeptRecord[] = []): KeptRecord[] {
    const newest = this.ofHosts("record", replica);
    for (const [vm, desired] of Object.entries(this.#machines.relocator.desired?.vms ?? {}))
      newest.set(vm, withDesired(newest.get(vm), desired));
    return [...newest.values()];
  }

  /**
   * Returns the newest record of each VM without pending commands. `own` selects this host's records in memory or on
   * disk.
   */
  ofHosts(own: "record" | "saved", replica: readonly KeptRecord[] = []): Map<string, KeptRecord> {
    return this.#newest(own, replica, null);
  }

  /** Like `ofHosts`, for one VM. */
  ofVm(vm: string, own: "record" | "saved", replica: readonly KeptRecord[] = []): KeptRecord | undefined {
    return this.#newest(own, replica, vm).get(vm);
  }

  #newest(
    own: "record" | "saved",
    replica: readonly KeptRecord[],
    only: string | null,
  ): Map<string, KeptRecord> {
    const { config, vms } = this.#machines.host;
    const newest = new Map<string, KeptRecord>();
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
    const order = this.#machines.host.orders[vm]?.order;
    if (order?.kind === "run" || order?.kind === "incoming") return order.record;
    return this.all().find(({ record }) => record.vm === vm)?.record ?? null;
  }
}
