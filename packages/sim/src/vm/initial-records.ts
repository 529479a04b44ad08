import type { VmRecord } from "@quorate/contracts";
import type { SharedStorage } from "./storage.ts";

export function vmNames(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `vm${index + 1}`);
}

/** The VM records that the host with this index has at the start of a run. VMs are distributed round robin. */
export function firstRecords(
  names: readonly string[],
  index: number,
  hosts: number,
  storage: SharedStorage,
): VmRecord[] {
  return names
    .filter((_, position) => position % hosts === index)
    .map((vm, position) => ({
      vm,
      placement: { term: 0, number: 0 },
      revision: 1,
      definition: vm,
      memoryMib: 512,
      vcpus: 1,
      prio: position,
      wanted: "running",
      storage: "shared",
      storages: [storage.nameOf(vm)],
      // vm3 is relocated by a shutdown and a restart, while the others are live-migrated.
      ...(vm.endsWith("3") ? { move: "restart" as const } : {}),
      gated: true,
      ...(storage.kindOf(vm) === "san" ? { fencedByStorage: true } : {}),
      released: null,
    }));
}
