/** What `vm start` and `vm stop` share, because both take several VMs. */
import { type DesiredVm, QuorateError, type VmId } from "@quorate/contracts";
import type { VmStatus } from "./status.ts";

/** The refusal of a command's first VM, as opposed to a refusal of the command as a whole. */
export class VmRefusal extends QuorateError {}

/**
 * Returns the entries of the VMs before the first one that is refused, or throws VmRefusal if that is the first of all.
 * The caller plans the others again after its commit, and so gets the refusal.
 */
export function entriesUntilRefusal(vms: readonly VmId[], entryOf: (vm: VmId) => DesiredVm): DesiredVm[] {
  const entries: DesiredVm[] = [];
  for (const vm of vms) {
    try {
      entries.push(entryOf(vm));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (entries.length > 0) return entries;
      throw new VmRefusal(error.code, error.message, error.hint, { cause: error });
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
