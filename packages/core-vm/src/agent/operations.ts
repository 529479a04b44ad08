/** The operations that the core orders from its shell, and their outcomes. */
import type {
  DiskArrival,
  DiskDoubt,
  DiskMove,
  FullDisk,
  InstanceCondition,
  InstanceReport,
  NodeId,
  PlacementName,
  Probe,
  Reason,
  StorageFence,
  ViewName,
  VmId,
  VmInventory,
  VmRecord,
} from "@quorate/contracts";
import type { Operation, StepError } from "@quorate/core-step";
import type { ProbeResult } from "./guest-facts.ts";

/** The traffic that one VM's gate passes. */
export interface GateOpening {
  vm: VmId;
  network: boolean;
  storage: boolean;
  /** The opening outlasts the lease, until a later renewal or a close replaces it. */
  endless?: true;
  /** The opening outlasts the lease by this long. */
  graceUs?: number;
}

/** A VM on this host that is fenced by its storage. */
export interface StorageUser {
  record: VmRecord;
  /** False promises that the VM issues no new write until the step has completed. */
  mayWrite: boolean;
  /** The instance starts elsewhere only once this host is off, so not even its requests in flight hold up a registration. */
  isUngated: boolean;
}

interface OutgoingMigration {
  vm: VmId;
  placement: PlacementName;
  to: NodeId;
  target: PlacementName;
  /** The local disks that go along. On success the target's files are durable, and have every write of the guest. */
  disks?: DiskMove | undefined;
}

/** A migration that an earlier incarnation began. `completed` promises what a successful `migrate-instance` does. */
export interface InheritedMigration extends OutgoingMigration {
  result: "running" | "completed" | "failed";
}

/** An operation for the shell to perform. The shell returns one outcome for each, in any order. */
export type VmStep =
  /**
   * Lists all instances on this host, managed or not. It completes only when no operation of an earlier incarnation is
   * in flight.
   */
  | { kind: "inspect-instances"; vms: VmId[] }
  | { kind: "inspect-gates" }
  /** Opens exactly these gates until the lease ends, under a permit, and closes all others. */
  | { kind: "renew-gates"; open: GateOpening[]; leaseEndUs: number; permitUs: number }
  /**
   * Closes the gates and reads them back from the kernel. A closed storage gate resets the connections that reach it.
   */
  | { kind: "shut-gates"; vms: VmId[] }
  /**
   * Completes when none of the VM's earlier connections, and no bytes queued in one, remain on this host. With `ended` no
   * instance is left, and the writes that the kernel has queued for it are discarded too. With `keepsIdle`, the instance
   * keeps its connections that have no queued bytes.
   */
  | { kind: "reset-storage"; vm: VmId; ended: boolean; keepsIdle?: true }
  /**
   * Registers this host, under `view`, with the storages that fence these VMs. An existing registration is replaced
   * atomically. A missing one is created only where no VM that `mayWrite` has a disk and no request is in flight. It
   * begins only when no earlier such step, of any incarnation, can still take effect.
   */
  | { kind: "join-storage"; view: ViewName; users: StorageUser[] }
  /** Completes when the storage of the VM's next start refuses those hosts, and has finished or aborted their requests. */
  | ({ kind: "fence-storage"; vm: VmId; record: VmRecord } & StorageFence)
  /** Writes all records of this host, atomically and durably. */
  | ({ kind: "save-records" } & VmInventory)
  | { kind: "start-instance"; vm: VmId; record: VmRecord }
  | { kind: "pause-instance"; vm: VmId; reason: Reason }
  /**
   * `pausesAgain` is for a guest that was paused on the source of its migration. It cannot simply be left paused: QEMU takes
   * the disks over only when the guest runs, and before version 10 it aborts in a further migration without them.
   */
  | { kind: "resume-instance"; vm: VmId; pausesAgain?: true }
  /**
   * Also succeeds if there is no instance. With `isGone` only its files are left, and libvirt need not be asked. With
   * `hasMoved`, libvirt is ending it after a live migration.
   */
  | { kind: "destroy-instance"; vm: VmId; reason: Reason; isGone?: true; hasMoved?: true }
  /** Asks the guest once to shut down. It may complete long before the guest has, and succeeds if there is no instance. */
  | { kind: "shutdown-instance"; vm: VmId }
  /** Completes when a paused target is waiting for the migration. It creates the files for `disks`, and replaces none. */
  | {
      kind: "receive-instance";
      vm: VmId;
      record: VmRecord;
      from: NodeId;
      disks?: { placement: PlacementName; move: DiskMove };
    }
  /** Ends a move with disks on its target. Unless they are kept, it deletes those of the files that the move has created. */
  | ({ kind: "settle-arrival" } & DiskArrival)
  /** Deletes the top images that the VM has left here, unless other files have taken their place. */
  | ({ kind: "delete-images"; vm: VmId } & Pick<DiskMove, "images" | "isStopped">)
  /**
   * On success the target is complete, and the source can never run or write again, although its process may still be
   * exiting. On failure the source keeps running.
   */
  | ({ kind: "migrate-instance"; bandwidthMibPerS?: number | undefined } & OutgoingMigration)
  | { kind: "cancel-migration"; vm: VmId }
  /** Sends a frame from each of the VM's MAC addresses, so that the switches learn its port. */
  | { kind: "announce-instance"; vm: VmId }
  /** Probes the guest once. If that fails and `checksBackup` is set, it also looks for a stalled storage and a backup. */
  | { kind: "probe-guest"; vm: VmId; probe: Probe; checksBackup: boolean }
  | { kind: "check-backup"; vm: VmId }
  /** Sets the guest's clock through its agent. */
  | { kind: "set-clock"; vm: VmId }
  /** Has the instance go on when its guest reboots, even if its definition would end it. */
  | { kind: "reboot-in-place"; vm: VmId; placement: PlacementName }
  /**
   * Takes over and feeds a watchdog that an earlier incarnation left armed. The outcome is `done` if there was none.
   */
  | { kind: "adopt-watchdog" }
  /** Arms and feeds the watchdog. The outcome has the actual timeout, which is never longer than the requested one. */
  | { kind: "arm-watchdog"; timeoutUs: number }
  | { kind: "feed-watchdog" }
  | { kind: "disarm-watchdog" };

export type VmOutcome =
  | { kind: "done" }
  /** The start of a VM that only a tool may start has left no process. */
  | { kind: "not-started"; vm: VmId }
  /** The VM was not started from this definition, because another image may have newer data. */
  | { kind: "disks-in-doubt"; vm: VmId; definition: string; disks: DiskDoubt[] }
  | { kind: "failed"; error: StepError }
  /** `ends` tells how the instances that are gone have ended, where that is known. */
  | {
      kind: "instances-seen";
      instances: SeenInstance[];
      ends?: Readonly<Record<VmId, InstanceEnd>>;
      migrations?: InheritedMigration[];
    }
  | { kind: "gates-seen"; open: (GateOpening & { remainingUs: number })[] }
  | { kind: "renewed"; leaseEndUs: number }
  /**
   * This host is registered for all users but these. The `blocked` ones need a new registration on a storage that is
   * being written to.
   */
  | { kind: "joined"; blocked: VmId[]; failures: { vm: VmId; error: StepError }[] }
  | ({ kind: "probed" } & ProbeResult)
  /** `sign` is what shows that the VM is being backed up. */
  | { kind: "backup-seen"; sign: string | null }
  /** `failure` is why the guest does not let its clock be set. */
  | { kind: "clock-set"; failure: string | null }
  /** Without `isOnTime`, the reset may take twice the timeout. */
  | { kind: "armed"; timeoutUs: number; isOnTime: boolean };

export type InstanceEnd =
  | "shut-down"
  | "host-shutdown"
  | "destroyed"
  | "terminated"
  | "saved"
  | "died"
  | "panicked"
  | "hung"
  | "migrated"
  | "reverted";

export interface SeenInstance {
  vm: VmId;
  state: "running" | "paused" | "incoming" | "incoming-complete" | "migrating" | "moved-out";
  /**
   * Set unless the domain is proven to be the managed VM of its name.
   * - `other`: the cluster has a VM of that name, and this is not it.
   * - `unknown`: this host knows no such VM, or not its UUID.
   */
  identity?: "other" | "unknown";
  /** The VM was paused deliberately and, as far as the shell knows, not by Quorate. */
  held?: true;
  /** The guest has panicked, or its watchdog has paused it. */
  pausedBy?: GuestFault;
  condition?: InstanceCondition;
  /** QEMU has paused the VM, because the storage of this disk has no space left. */
  fullDisk?: FullDisk;
}

export type GuestFault = NonNullable<InstanceReport["pausedBy"]>;

export type VmOperation = Operation<VmStep>;

export type Outcome<Kind> = VmOutcome & { kind: Kind };

/** The key of the operations on a VM's instance, of which only one is in flight at a time. */
export function instanceKey(vm: VmId): string {
  return `instance:${vm}`;
}

/** A guest's agent may take a minute to answer a request to shut down, which must not hold up a pause or a destroy. */
export function shutdownKey(vm: VmId): string {
  return `shutdown:${vm}`;
}
