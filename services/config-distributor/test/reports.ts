import type { VmRecord, VmReport } from "@quorate/contracts";

export function record(vm: string, change: Partial<VmRecord> = {}): VmRecord {
  return {
    vm,
    placement: { term: 1, number: 5 },
    revision: 1,
    definition: "d",
    memoryMib: 96,
    vcpus: 1,
    prio: 0,
    wanted: "running",
    storage: "shared",
    storages: [],
    gated: true,
    released: null,
    ...change,
  };
}

export function report(node: number, sequence: number, records: VmRecord[], incarnation = 1): VmReport {
  return {
    node,
    incarnation,
    sequence,
    adopted: { term: 1, number: 1 },
    view: { term: 1, number: 1 },
    copies: [],
    records,
    failures: [],
    memoryMib: 1000,
    vcpus: 2,
    storageGone: [],
  };
}
