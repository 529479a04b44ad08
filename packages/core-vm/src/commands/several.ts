/** What `vm start` and `vm stop` share, because both take several VMs. */
import { type DesiredVm, nullIfExpected, type VmId } from "@quorate/contracts";
import type { VmStatus } from "./status.ts";

/**
 * Returns the entries of the VMs before the first one that is refused, or throws if that is the first of all. The caller
 * plans the others again after its commit, and so gets the refusal.
 */
export function entriesUntilRefusal(vms: readonly VmId[], entryOf: (vm: VmId) => DesiredVm): DesiredVm[] {
  const entries: DesiredVm[] = [];
  for (const vm of vms) {
    try {
      entries.push(entryOf(vm));
    } catch (error) {
      if (entries.length === 0) throw error;
      return nullIfExpected(error) ?? entries;
    }
  }
  return entries;
}

export function isAlready(status: VmStatus | undefined, wanted: "running" | "stopped"): status is VmStatus {
  return status?.isAgreed === true && status.wanted === wanted && status.state === wanted;
}

export function alreadySentences(vms: readonly VmId[], wanted: "running" | "stopped"): string[] {
  return vms.length === 0 ? [] : [`${namesAre(vms)} ${wanted} already.`];
}

export function namesAre(vms: readonly VmId[]): string {
  return `${vms.join(", ")} ${vms.length === 1 ? "is" : "are"}`;
}
