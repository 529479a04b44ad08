/** Values that many tests of the VM cores share. */
import { type NodeId, receivedCode, type VmRecord } from "@quorate/contracts";
import { OPEN_POLICY, type VmOutcome } from "../../src/index.ts";

export function recordOf(
  vm: string,
  change: Partial<VmRecord> = {},
): Omit<VmRecord, "placement" | "revision" | "released"> {
  return {
    vm,
    definition: vm,
    memoryMib: 100,
    vcpus: 1,
    prio: 0,
    wanted: "running",
    storage: "shared",
    storages: ["san"],
    gated: true,
    ...change,
  };
}

export function failed(code: string): VmOutcome {
  return { kind: "failed", error: { code: receivedCode(code), message: code, hint: "" } };
}

export function relocatorConfig(node: NodeId, bootedAtUs: number) {
  return {
    node,
    nodes: [1, 2, 3],
    tokenUs: 1_000_000,
    storageSettleUs: 500_000,
    relocateAfterUs: 0,
    storagePatienceUs: 2_500_000,
    bootGraceUs: 5_000_000,
    bootedAtUs,
    devices: [],
    devicesKey: "",
    policy: OPEN_POLICY,
  };
}
