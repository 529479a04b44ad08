import type { NodeId, VmRecord } from "@quorate/contracts";
import type { StoredRecord } from "@quorate/core-vm";
import type { SharedStorage } from "./storage.ts";

export function vmNames(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `vm${index + 1}`);
}

/** What a writable disk on its host changes in a VM's record. */
export const LOCAL_DISK = { storage: "local", gated: false } as const;

/** The settings of a newly defined VM. */
export function settingsOf(vm: string, storage: SharedStorage) {
  return {
    vm,
    definition: vm,
    memoryMib: 512,
    vcpus: 1,
    prio: 0,
    wanted: "running" as const,
    storage: "shared" as const,
    storages: [storage.nameOf(vm)],
    // vm3 is relocated by a shutdown and a restart, while the others are live-migrated.
    ...(vm.endsWith("3") ? { move: "restart" as const } : {}),
    gated: true,
    ...(storage.kindOf(vm) === "san" ? { fencedByStorage: true } : {}),
  };
}

/**
 * The VM records that the host with this index has at the start of a run. VMs are distributed round robin. vm1 was
 * defined by a command, and the others date from an earlier version.
 */
export function firstRecords(
  names: readonly string[],
  { index, hosts }: { index: number; hosts: number },
  storage: SharedStorage,
): VmRecord[] {
  return names
    .filter((_, position) => position % hosts === index)
    .map((vm, position) => ({
      ...settingsOf(vm, storage),
      placement: { term: 0, number: 0 },
      revision: 1,
      prio: position,
      released: null,
      ...(vm === "vm1" ? { applied: 1 } : {}),
    }));
}

export function replicaOf(byHost: ReadonlyMap<NodeId, readonly VmRecord[]>): StoredRecord[] {
  return [...byHost].flatMap(([node, list]) => list.map((record) => ({ node, record })));
}

export function uuidOf(number: number): string {
  return `00000000-0000-4000-8000-${number.toString(16).padStart(12, "0")}`;
}
