/** Which VMs only their host can start, and why a VM runs without a lease (ADR 114). */
import { keptNetworksOf } from "./host-networks.ts";
import type { Binding, MarkCause, VmRecord } from "./record.ts";
import type { VmRules } from "./rules.ts";

/** Each follows "runs on without a quorum, because". */
export const MARK_CAUSE_TEXTS: Readonly<Record<MarkCause, string>> = {
  disk: "its disk is on its host only",
  network: "it is on its host's own network",
  departure: "the orderly stop of another host takes the quorum away",
};

/** Returns what binds the VM to its host, so that no other can start it, or null. */
export function bindingOf(record: VmRecord, rules: readonly VmRules[] | undefined): Binding | null {
  if (record.storage === "local") return "disk";
  return keptNetworksOf(record, rules).length > 0 ? "network" : null;
}

/** Whether the VM's mark is an operator's, from `vm unprotect` or `vm release`. Quorate sets and ends all others itself. */
export function isLeftUnprotected({ unprotected }: Pick<VmRecord, "unprotected">): boolean {
  return unprotected !== undefined && unprotected.cause === undefined;
}

/** Whether the mark costs the VM its failover. A bound VM has none to lose. */
export function givesUpFailover({ unprotected }: Pick<VmRecord, "unprotected">): boolean {
  return isLeftUnprotected({ unprotected }) || unprotected?.cause === "departure";
}
