import type { NodeId, VmRecord, VmReport } from "@quorate/contracts";
import { compareRecords, type VmsLoop, withDesired } from "@quorate/core-failover";

export interface KeptRecord {
  readonly node: NodeId;
  readonly record: VmRecord;
}

/** What is known of the cluster's machines: this host's own records as they are now, and what others say of theirs. */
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
   * The newest record of each VM, stopped ones too, with the commands that it lacks applied, and the node that keeps it.
   * `replica`: what is known of nodes that this process has not heard.
   */
  all(replica: readonly KeptRecord[] = []): KeptRecord[] {
    const newest = this.ofHosts("record", replica);
    for (const [vm, desired] of Object.entries(this.#machines.relocator.desired?.vms ?? {}))
      newest.set(vm, withDesired(newest.get(vm), desired));
    return [...newest.values()];
  }

  /** The hosts' newest record of each VM, as they wrote it. `own`: this host's as they are now, or as they are on disk. */
  ofHosts(own: "record" | "saved", replica: readonly KeptRecord[] = []): Map<string, KeptRecord> {
    return this.#newest(own, replica, null);
  }

  /** The same for one VM. */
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

  /** What is known of a machine that is not, or not yet, in this host's own inventory too. */
  recordOf(vm: string): VmRecord | null {
    const order = this.#machines.host.orders[vm]?.order;
    if (order?.kind === "run" || order?.kind === "incoming") return order.record;
    return this.all().find(({ record }) => record.vm === vm)?.record ?? null;
  }
}
