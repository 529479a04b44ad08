/** A VM that was adopted while it ran keeps libvirt's process, and so libvirt's shared user (ADR 44 and 116). */
import { keptNetworksOf } from "./host-networks.ts";
import { UNGATED_PROCESS_NOTE, type VmRecord } from "./record.ts";
import type { VmRules } from "./rules.ts";

export function isAdoptedProcess({ started, released }: Pick<VmRecord, "started" | "released">): boolean {
  return released === null && started?.given?.includes(UNGATED_PROCESS_NOTE) === true;
}

/** Whether a disk is a file or a device that no kind of storage manages. Only such a storage is named by its path. */
export function hasPlainDisk({ storage, storages }: Pick<VmRecord, "storage" | "storages">): boolean {
  return storage === "local" || storages.some((name) => name.startsWith("/"));
}

/** Whether the VM has such a process, and a live migration could give it one that the gates hold. */
export function gainsByMigration(record: VmRecord, rules: readonly VmRules[] | undefined): boolean {
  if (!isAdoptedProcess(record) || record.started?.hasLocalDisk === true) return false;
  return !hasPlainDisk(record) && keptNetworksOf(record, rules).length === 0;
}
