import type { NodeId, VmRecord, VmReport } from "@quorate/contracts";
import { VmsLoop } from "@quorate/core-vm";
import { VMS_CONFIG } from "./vm-site.ts";

/** Returns node 2's VM loop with these records. Its dependencies are stubs, so no operation ever completes. */
export function idleLoop(records: readonly VmRecord[]): VmsLoop {
  const run = <Result>(_state: unknown, _input: unknown, step: () => Result) => step();
  const settings = {
    ...{ node: 2, nodes: [2, 4, 8], tokenUs: 1_000_000, machines: VMS_CONFIG, blocked: [] },
    ...{ devices: [], devicesKey: "", watchdog: null },
  };
  return new VmsLoop(
    { settings, inventory: { records: [...records] }, incarnation: 1, bootedAtUs: 0 },
    {
      recorders: { host: { run }, master: { run } },
      nowUs: () => 1_000_000_000,
      suspendedUs: () => 0,
      wakeAfter: () => {},
      begin: () => {},
      completeReport: (report) => report,
      publish: () => {},
      masterFailed: () => {},
      loadReplica: () => {},
      switchOff: () => {},
      notify: () => {},
      reportChanged: () => {},
    },
  );
}

export function recordOf(vm: string, change: Partial<VmRecord> = {}): VmRecord {
  return {
    ...{ vm, definition: "d".repeat(64), memoryMib: 96, vcpus: 1, prio: 0, wanted: "running" },
    ...{ storage: "shared", storages: [], gated: true, released: null },
    ...{ placement: { term: 1, number: 1 }, revision: 1 },
    ...change,
  };
}

export function reportOf(node: NodeId, records: VmRecord[]): VmReport {
  return {
    ...{ node, records, incarnation: 1, sequence: 1, copies: [], failures: [], storageGone: [] },
    ...{ adopted: { term: 0, number: 0 }, view: { term: 0, number: 0 }, memoryMib: 1000, vcpus: 4 },
  };
}
