/**
 * How the VMs of a command are doing, as `vm list` shows it. It decides the sentences of a plan and the orders to the
 * master, but never what is stored: the master may not answer, and then a command must be as safe as before.
 */
import {
  type DiskConflict,
  type NodeId,
  type PlacementName,
  QuorateError,
  quotedForShell,
  type VmId,
} from "@quorate/contracts";

export interface VmStatus {
  readonly vm: VmId;
  /** Null if the VM has no host. */
  readonly node: NodeId | null;
  readonly state: string;
  /** The state as text shows it. */
  readonly stateText: string;
  readonly wanted: "running" | "stopped" | "undefined";
  /** The master has answered, and has the same wanted state as this host. Either may be the first to learn of a command. */
  readonly isAgreed: boolean;
  /** That of the instance on `node`. */
  readonly placement: PlacementName | null;
  /** The host reports an instance that has started and not ended. */
  readonly isActive: boolean;
  readonly isReady: boolean;
  /** The guest has been asked to shut down. */
  readonly isStopping: boolean;
  /** The master is restarting the VM, or moving it by a restart. */
  readonly isRestarting: boolean;
  /** The guest has failed, and is not restarted until `vm start` allows it. */
  readonly hasRestartHold: boolean;
  /** The master lists the VM without an owner. */
  readonly isUnplaced: boolean;
  readonly hasTroubles: boolean;
  /** The VM is active on a host that runs 1.1.0. */
  readonly isOnOlderHost: boolean;
  readonly movingTo: NodeId | null;
  /** Why the master cannot start or move the VM. */
  readonly blocked: string | null;
  readonly diskConflict: DiskConflict | undefined;
  /** The only hosts that have its disks. Empty for shared storage. */
  readonly diskHosts: readonly NodeId[];
  /** The VMs that it starts after, and how long it waits for them, as text. */
  readonly after: readonly VmId[];
  readonly afterTimeout: string;
  /** Says so if the guest is forced off when its shutdown takes too long. */
  readonly shutdownLimitNotes: readonly string[];
  /** Says which copies of its replicated disks stay when the VM is forgotten. */
  readonly keptCopiesNotes: readonly string[];
}

export interface ClusterStatus {
  /** The VMs of the command, and those that they start after. */
  readonly vms: ReadonlyMap<VmId, VmStatus>;
  readonly hasMaster: boolean;
  /** The master runs 1.1.0. */
  readonly hasOlderMaster: boolean;
}

/** For a caller that shows no sentences. */
export const NO_STATUS: ClusterStatus = { vms: new Map(), hasMaster: false, hasOlderMaster: false };

export function statusesOf({ vms }: ClusterStatus, names: readonly VmId[]): VmStatus[] {
  return names.flatMap((vm) => vms.get(vm) ?? []);
}

export const FORCED_OFF =
  "Its guest is forced off instead of asked to shut down, as if its power were cut. It loses what it has not written yet.";

/** Throws QuorateError if a VM runs on a host whose version would ignore `--force`. */
export function refuseForceOnOlderHosts(statuses: readonly VmStatus[]): void {
  const status = statuses.find(({ isOnOlderHost }) => isOnOlderHost);
  if (status === undefined) return;
  throw new QuorateError(
    "UNSAFE",
    `${status.vm} runs on node ${status.node}, whose older version knows no --force. Nothing was changed.`,
    `Leave --force out: that version forces a guest off after 60 s, or after shutdown_grace. Or then run there: virsh destroy ${quotedForShell(status.vm)}`,
  );
}
