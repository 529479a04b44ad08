import { newestRecordOf, type NodeId, type VmId, type VmRecord, type VmReport } from "@quorate/contracts";
import { activeVms } from "../agent/idle.ts";
import type { VmHostState } from "../agent/state.ts";
import type { ClusterVms, StoredRecord } from "./cluster-vms.ts";
import { recordsByVm, withCommands } from "./newest.ts";
import { indexOf } from "./vm-index.ts";

/** Selects this host's records in memory, or those on its disk. */
type Own = "record" | "saved";
type Replica = readonly StoredRecord[];

interface Merged {
  record?: ReadonlyMap<VmId, StoredRecord>;
  saved?: ReadonlyMap<VmId, StoredRecord>;
  all?: readonly StoredRecord[];
}

const NO_REPLICA: Replica = [];

/**
 * The records of all VMs as this host knows them. Its own come from its agent, which is ahead of its last report.
 * `replica` supplies the records of hosts that have not reported to this process. A list or map stays the same object
 * until a record or a command changes, so a watcher can skip its work.
 */
export class Inventory {
  readonly #host: () => VmHostState;
  readonly #cluster: () => ClusterVms;
  /** The objects from which `#merged` was computed. */
  #basis: readonly unknown[] = [];
  #merged = new WeakMap<Replica, Merged>();

  constructor(host: () => VmHostState, cluster: () => ClusterVms) {
    this.#host = host;
    this.#cluster = cluster;
  }

  /** The newest report of each host, sorted by node. */
  get reports(): VmReport[] {
    return Object.values(this.#cluster().reports).sort((left, right) => left.node - right.node);
  }

  /** Returns a VM's newest record, running or not, with pending commands applied, and the node that stores it. */
  find(vm: VmId, replica = NO_REPLICA): StoredRecord | undefined {
    return withCommands(this.#cluster(), vm, this.ofVm(vm, "record", replica));
  }

  /** Like `find`, for every VM, sorted by name. */
  all(replica = NO_REPLICA): readonly StoredRecord[] {
    const merged = this.#mergedWith(replica);
    if (merged.all !== undefined) return merged.all;
    const [cluster, stored] = [this.#cluster(), this.ofHosts("record", replica)];
    const names = new Set([...stored.keys(), ...Object.keys(cluster.desired?.vms ?? {})]);
    merged.all = [...names].sort().flatMap((vm) => withCommands(cluster, vm, stored.get(vm)) ?? []);
    return merged.all;
  }

  /** Returns a VM's newest record without pending commands. */
  ofVm(vm: VmId, own: Own, replica = NO_REPLICA): StoredRecord | undefined {
    const { config, vms } = this.#host();
    const record = Object.hasOwn(vms, vm) ? (vms[vm]?.[own] ?? null) : null;
    const elsewhere = [
      ...(indexOf(this.#cluster()).reported.get(vm) ?? []),
      ...(recordsByVm(replica).get(vm) ?? []),
    ];
    return newestRecordOf([
      ...storedAt(config.node, record),
      ...elsewhere.filter(({ node }) => node !== config.node),
    ]);
  }

  /** Like `ofVm`, for every VM. */
  ofHosts(own: Own, replica = NO_REPLICA): ReadonlyMap<VmId, StoredRecord> {
    const merged = this.#mergedWith(replica);
    const known = merged[own];
    if (known !== undefined) return known;
    const reported = indexOf(this.#cluster()).reported.keys();
    const newest = new Map<VmId, StoredRecord>();
    for (const vm of new Set([
      ...Object.keys(this.#host().vms),
      ...reported,
      ...recordsByVm(replica).keys(),
    ])) {
      const stored = this.ofVm(vm, own, replica);
      if (stored !== undefined) newest.set(vm, stored);
    }
    merged[own] = newest;
    return newest;
  }

  /** Returns a VM's record. An order's record comes first, because an arriving VM is not in this host's records yet. */
  recordOf(vm: VmId): VmRecord | null {
    const order = this.#host().orders[vm]?.order;
    if (order?.kind === "run" || order?.kind === "incoming") return order.record;
    return this.find(vm)?.record ?? null;
  }

  #mergedWith(replica: Replica): Merged {
    const cluster = this.#cluster();
    const host = this.#host();
    const basis: unknown[] = [indexOf(cluster).reported, cluster.desired?.vms, host.savedRecords];
    for (const { vm, record, saved } of activeVms(host)) if (record !== saved) basis.push(vm, record);
    if (basis.length !== this.#basis.length || basis.some((each, index) => each !== this.#basis[index])) {
      this.#basis = basis;
      this.#merged = new WeakMap();
    }
    const key = replica.length === 0 ? NO_REPLICA : replica;
    const merged = this.#merged.get(key) ?? {};
    this.#merged.set(key, merged);
    return merged;
  }
}

function storedAt(node: NodeId, record: VmRecord | null): StoredRecord[] {
  return record === null ? [] : [{ node, record }];
}
