import type { ImageUse, NodeId, UnmanagedDisks } from "@quorate/contracts";
import type { VmsLoop, VmStep } from "@quorate/core-vm";
import type { Host } from "../host/host.ts";
import type { Violate } from "../options.ts";
import type { LiveChange } from "../schedule.ts";
import type { Execution } from "./storage.ts";

const COMPARE_EVERY_US = 200_000;

/** The VM whose definition has the data disk. */
const DISK_OWNER = "vm1";
const DATA_DISK: ImageUse = { target: "sdb", source: "nbd:data", access: "alone", ids: ["nbd:data@san"] };

/** Definitions have no texts here. This names that of a running VM whose data disk was attached or detached. */
const withOtherDisks = (vm: string) => `${vm} with other disks`;
const snapshotOf = (vm: string) => `/snapshots/${vm}`;

type ChangedWorld = { readonly hosts: ReadonlyMap<NodeId, Host>; readonly vmNames: readonly string[] };

/**
 * What other programs do to running VMs: external snapshots, a NIC that no gate holds, and a data disk that goes from its
 * VM to another. It also models the actuator's comparison of running VMs with their records, and checks each start.
 */
export class LiveChanges {
  /** For each VM with an external snapshot, the host that has the file to which the guest writes. */
  private readonly snapshots = new Map<string, NodeId>();
  /** A restart undoes such a change, and a live migration keeps it. */
  private readonly withOtherDisks = new Set<Execution>();
  /** The boot of the host on which an unmanaged domain has the data disk. */
  private unmanaged: { node: NodeId; boot: number } | null = null;
  private readonly world: ChangedWorld;
  private readonly violate: Violate;

  constructor(world: ChangedWorld, violate: Violate) {
    this.world = world;
    this.violate = violate;
  }

  /** Returns false if the VM does not run, or is migrating. */
  change(vm: string, change: LiveChange): boolean {
    const host = [...this.world.hosts.values()].find((each) => each.serves(vm));
    const instance = host?.vmKernel?.instances.get(vm);
    if (host === undefined || instance?.execution == null || instance.migration !== null) return false;
    if (change === "snapshot") this.snapshots.set(vm, host.id);
    else if (change === "merge") this.snapshots.delete(vm);
    else if (change === "ungated-nic") instance.execution.isUngated = true;
    else if ((change === "attach-disk") === (vm === DISK_OWNER))
      this.withOtherDisks.delete(instance.execution);
    else this.withOtherDisks.add(instance.execution);
    return true;
  }

  attachToUnmanaged(host: Host | null): void {
    this.unmanaged = host && { node: host.id, boot: host.boot };
  }

  /** Tells a new incarnation of the actuator the disks of all definitions, and from then on what its host runs. */
  watch(host: Host, loop: VmsLoop, asInput: (act: () => void) => () => void): void {
    const added = Object.fromEntries(
      this.world.vmNames.flatMap((vm) => [
        [vm, vm === DISK_OWNER ? [DATA_DISK] : []],
        [withOtherDisks(vm), vm === DISK_OWNER ? [] : [DATA_DISK]],
      ]),
    );
    loop.toMaster({ kind: "images", added, removed: [] });
    const compare = (): void => {
      const domains = this.unmanagedOn(host);
      if (domains.length !== loop.host.unmanaged?.length) loop.toHost({ kind: "unmanaged", domains });
      for (const [vm, { state, execution }] of host.vmKernel?.instances ?? [])
        if (execution !== null && (state === "running" || state === "paused"))
          this.compare(host, loop, vm, execution);
      host.world.after(COMPARE_EVERY_US, asInput(compare));
    };
    compare();
  }

  /** Checks that a guest neither loses the writes since its snapshot, nor gets a disk that another VM has open. */
  noteStep(host: Host, step: VmStep): void {
    if (step.kind !== "start-instance" && step.kind !== "resume-instance") return;
    const { vm } = step;
    const execution = host.vmKernel?.instances.get(vm)?.execution ?? null;
    const opensDisk = step.kind === "start-instance" ? vm === DISK_OWNER : this.hasDisk(execution);
    for (const other of opensDisk ? this.world.hosts.values() : [])
      for (const user of this.diskUsersOn(other).filter((name) => name !== vm))
        this.violate(
          "INV-3",
          `node ${host.id}: ${step.kind} ${vm} while ${user} on node ${other.id} has its disk`,
        );
    if (step.kind !== "start-instance") return;
    const at = this.snapshots.get(vm);
    const from = step.record.snapshot ?? null;
    if (at === undefined ? from !== null : at !== host.id || from !== snapshotOf(vm))
      this.violate(
        "LOST",
        `node ${host.id} starts ${vm} from ${from ?? "its disk"}, which lacks its last writes`,
      );
  }

  private compare(host: Host, loop: VmsLoop, vm: string, execution: Execution): void {
    const record = loop.host.vms[vm]?.record;
    if (record?.started == null) return;
    const snapshot = this.snapshots.get(vm) === host.id ? snapshotOf(vm) : null;
    const isShared = snapshot === null;
    const storage = isShared ? ("shared" as const) : ("local" as const);
    const next = {
      definition: snapshot ?? vm,
      gated: isShared,
      snapshot,
      storage,
      storages: record.storages,
    };
    const started = {
      definition: this.withOtherDisks.has(execution) ? withOtherDisks(vm) : next.definition,
      gated: isShared && execution.isUngated !== true,
    };
    const { definition, gated, arrivedWith } = record.started;
    if (definition === started.definition && gated === started.gated && arrivedWith === undefined) return;
    const seen = { definition: record.definition, started: definition };
    loop.toHost({ kind: "runs", running: { vm, seen, next, started } });
  }

  private hasDisk(execution: Execution | null): boolean {
    return execution !== null && (execution.vm === DISK_OWNER) !== this.withOtherDisks.has(execution);
  }

  /** A managed VM on a host without a lease cannot write, but an unmanaged one can. */
  private diskUsersOn(host: Host): string[] {
    const instances = host.up && host.nodeGates.open ? [...(host.vmKernel?.instances ?? [])] : [];
    const managed = instances.flatMap(([vm, { execution }]) => (this.hasDisk(execution) ? vm : []));
    return [...managed, ...this.unmanagedOn(host).map(({ domain }) => domain)];
  }

  private unmanagedOn({ id, up, boot }: Host): UnmanagedDisks[] {
    const runs = up && this.unmanaged?.node === id && this.unmanaged.boot === boot;
    return runs ? [{ domain: "borrower", images: [DATA_DISK] }] : [];
  }
}
