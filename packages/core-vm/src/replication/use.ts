/** Decides what this host's instances do with a copy. */
import {
  type NodeId,
  type Replication,
  replicationOfStorage,
  runningDefinition,
  type VmId,
} from "@quorate/contracts";
import { diskUseOf } from "../agent/disk-use.ts";
import type { VmFacts } from "../agent/facts.ts";
import type { VmHostState } from "../agent/state.ts";
import { mayRunUnplaced } from "../agent/unmanaged.ts";
import { ownCopyOf } from "./current.ts";
import { copyOn } from "./records.ts";
import type { DiskUse, ReplicationState } from "./state.ts";

/** What the shell knows beside the states of the two cores. */
export interface UseSources {
  /** The number that is derived from the VM's UUID, once its definition has been read. */
  numberOf(vm: VmId): number | undefined;
  /** The storages of a definition, once it has been read. */
  storagesOf(definition: string): readonly string[] | undefined;
  /** The managed VM whose next start uses the replication. */
  vmOf(replication: Replication["id"]): VmId | undefined;
  isSwitching(replication: Replication["id"]): boolean;
  /** Whether the VM's instance is being destroyed. */
  isAborted(vmNumber: number): boolean;
  /** The devices on which another host has reported that it is cut off. */
  networksGoneAt(node: NodeId): readonly string[];
}

/** An instance of the VM to which a replication belongs. */
export interface InstanceOfCopy {
  /** How the instance uses its replicated disks. This applies only if it was started with the replication. */
  readonly use: ReturnType<typeof diskUseOf>;
  /** The replications in the definition with which it was started. */
  readonly opened: readonly string[];
  /** Whether the VM's next start uses the replication. Finding that out may read the records of all VMs. */
  isNextUser(): boolean;
  readonly isSwitching: boolean;
  readonly isAborted: boolean;
  readonly isDestroyed: boolean;
}

/** A bridge counts as lost up to this much later than a ring on the same cable. */
const BRIDGE_VERDICT_TOKENS = 0.6;

const WITH_INSTANCE = new WeakMap<VmHostState, readonly VmFacts[]>();

/** Each copy asks several times for each state, and a host may have many stopped VMs. */
function vmsWithInstance(host: VmHostState): readonly VmFacts[] {
  const vms = WITH_INSTANCE.get(host) ?? Object.values(host.vms).filter(({ instance }) => instance !== null);
  WITH_INSTANCE.set(host, vms);
  return vms;
}

/** Returns null while the use is not known. */
export function useOfCopy(
  { host, copies }: { host: VmHostState; copies: ReplicationState },
  { id, vmNumber }: Pick<Replication, "id" | "vmNumber">,
  sources: UseSources,
  nowUs: number,
): DiskUse | null {
  if (host.instancesSeenAtUs === null) return null;
  const present = vmsWithInstance(host);
  const facts = present.find(({ vm }) => sources.numberOf(vm) === vmNumber);
  if (facts === undefined) {
    const isUser = (name: string) => mayRunUnplaced(host, name) && sources.numberOf(name) === vmNumber;
    if (Object.keys(host.unmanagedDomains).some(isUser)) return "direct";
    const isUnknown = present.some(
      ({ vm, instance }) => instance?.placement != null && sources.numberOf(vm) === undefined,
    );
    return isUnknown ? null : "none";
  }
  // An instance that Quorate did not start has the administrator's paths. It counts until it is certainly gone.
  if (facts.instance?.placement === null) return "direct";
  const own = diskUseOf(host, facts, nowUs);
  const isHeld = own === "owner" && awaitsFailover({ host, copies }, id, facts, sources, nowUs);
  const use = isHeld ? "unconfirmed" : own;
  const order = host.orders[facts.vm]?.order;
  const record = order?.kind === "incoming" ? order.record : facts.record;
  if (record === null) return use;
  const storages = sources.storagesOf(runningDefinition(record));
  if (storages === undefined) return use === "none" ? use : null;
  return useByInstance(copies, id, {
    use,
    opened: storages.flatMap((name) => replicationOfStorage(name) ?? []),
    isNextUser: () => sources.vmOf(id) === facts.vm,
    isSwitching: sources.isSwitching(id),
    isAborted: sources.isAborted(vmNumber),
    isDestroyed: facts.destroyed,
  });
}

/**
 * Whether the VM is about to be restarted on the other copy, because this host has lost ring 0 and the VM's bridge. If
 * this copy went on alone, it would outdate the other one, and the VM would have to stay here (ADR 95).
 */
function awaitsFailover(
  { host, copies }: { host: VmHostState; copies: ReplicationState },
  id: string,
  { vm, record }: VmFacts,
  sources: UseSources,
  nowUs: number,
): boolean {
  const { config, network } = host;
  const facts = copies.copies[id];
  if (network.withoutRingZeroSinceUs === undefined || facts === undefined) return false;
  const { other, peer, seen } = ownCopyOf(copies, facts) ?? {};
  if (other?.isCurrent !== true || peer?.isUsable !== true || seen?.isPrimary !== true) return false;
  const elapsedUs = nowUs - network.withoutRingZeroSinceUs;
  if (elapsedUs < BRIDGE_VERDICT_TOKENS * config.tokenUs) return true;
  const lost = network.cutOff[vm] ?? [];
  const lostThere = sources.networksGoneAt(other.node);
  if (lost.length === 0 || lost.some((device) => lostThere.includes(device))) return false;
  // The master may be unable to restart it, for example for lack of memory. It may still be of use on another bridge.
  const relocateAfterMs = record?.relocateAfterMs ?? config.relocateAfterMs ?? 0;
  return elapsedUs < relocateAfterMs * 1000 + (config.storageTimeoutUs ?? 0);
}

export function useByInstance(state: ReplicationState, id: string, instance: InstanceOfCopy): DiskUse {
  const { use, opened } = instance;
  if (!opened.includes(id)) {
    if (instance.isDestroyed) return "none";
    // The files of an instance that runs on an earlier replication still belong to that one.
    const canSwitch = opened.length === 0 && instance.isNextUser() && isSource(state, id);
    return canSwitch || instance.isSwitching ? "switching" : "direct";
  }
  if (instance.isAborted) return "none";
  // The target of a live migration needs this host's consent before the master orders the migration here.
  const isAwaited = Object.values(state.peers).some((copies) => copies[id]?.isReceiving === true);
  return use === "owner" && isAwaited ? "outgoing" : use;
}

/** Whether the replication goes on, and this host has the disks from which it began. That copy has the replication's id. */
function isSource(state: ReplicationState, id: string): boolean {
  const record = state.copies[id]?.record;
  return record != null && record.end !== "ended" && copyOn(record, state.config.node)?.id === record.id;
}
