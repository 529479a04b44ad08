/** The cluster's records and definitions at the start: the played hosts' VMs run, and the real host's were just defined. */
import { createHash } from "node:crypto";
import type { DesiredVm, RecordEntry } from "../../../packages/contracts/src/index.ts";
import { afterCreation } from "../../../packages/core-vm/src/index.ts";
import { type Case, domainXml, isReal, STORAGE_ADDRESS, VM_MEMORY_MIB, vmsOf } from "../cluster.ts";

export const VM_KEY_PREFIX = "vm/";

export function seedOf(cluster: Case): { desired: DesiredVm[]; definitions: Map<string, string> } {
  const definitions = new Map<string, string>();
  const desired = vmsOf(cluster).map((vm): DesiredVm => {
    const { name, node, number, storagePort } = vm;
    const xml = domainXml(vm);
    const definition = createHash("sha256").update(xml).digest("hex");
    definitions.set(definition, xml);
    const created = afterCreation(undefined, undefined, {
      by: null,
      node,
      replaces: [],
      settings: {
        vm: name,
        definition,
        memoryMib: VM_MEMORY_MIB,
        vcpus: 1,
        prio: 0,
        wanted: "running",
        storage: "shared",
        storages: [`${STORAGE_ADDRESS}:${storagePort}`],
        snapshot: null,
        gated: true,
        firstNode: isReal(cluster, node) ? node : undefined,
      },
    });
    if (isReal(cluster, node)) return created;
    const started = { definition, gated: true };
    const record = {
      ...created.record,
      placement: { term: 0, number },
      revision: 1,
      started,
      released: null,
    };
    return { ...created, record, createdBy: 0, isConfirmed: true };
  });
  return { desired, definitions };
}

export function entryOf(desired: DesiredVm, version: number): RecordEntry {
  const { vm, definition } = desired.record;
  return { key: VM_KEY_PREFIX + vm, version, value: JSON.stringify(desired), documents: [definition] };
}
