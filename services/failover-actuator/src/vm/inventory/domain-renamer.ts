import { type NodeId, QuorateError, quotedForShell, type VmId } from "@quorate/contracts";
import type { DesiredVms } from "@quorate/core-vm";
import type { Hypervisor } from "@quorate/host";
import type { Definitions } from "./definitions.ts";

interface Deps {
  readonly definitions: Pick<Definitions, "get">;
  readonly hypervisor: Pick<Hypervisor, "isAbsent" | "renamePersistent">;
  otherNodes(): readonly NodeId[];
  logFailure(error: unknown, what: string): void;
}

/**
 * Renames the persistent domain of a renamed VM, on every host that has one. libvirt would otherwise refuse to start the VM
 * there, because its UUID belongs to another name.
 */
export class DomainRenamer {
  readonly #deps: Deps;
  /** The renames that this process has handled, from the new name to the old one. */
  readonly #done = new Map<VmId, VmId>();
  /** The entries of the last call that left nothing to do. */
  #followed: DesiredVms | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Renames the domains of all renamed VMs. Returns false if a retry is needed. */
  async follow(desired: DesiredVms): Promise<boolean> {
    const { definitions, hypervisor, otherNodes, logFailure } = this.#deps;
    if (desired === this.#followed) return true;
    let isAllDone = true;
    for (const [vm, { renamedFrom, record }] of Object.entries(desired)) {
      if (record.wanted === "undefined") this.#done.delete(vm);
      if (renamedFrom === undefined || record.wanted === "undefined" || this.#done.get(vm) === renamedFrom)
        continue;
      if (await hypervisor.isAbsent()) return false;
      try {
        const { parsed } = await definitions.get(record.definition, otherNodes());
        await hypervisor.renamePersistent(parsed.uuid, vm);
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        if (error.code === "HYPERVISOR_DOWN") return false;
        if (error.code === "DEFINITION_MISSING") {
          isAllDone = false;
          continue;
        }
        const command = `virsh domrename ${quotedForShell(renamedFrom)} ${quotedForShell(vm)}`;
        logFailure(error, `libvirt may still keep ${vm} under its old name (${command})`);
      }
      this.#done.set(vm, renamedFrom);
    }
    if (isAllDone) this.#followed = desired;
    return isAllDone;
  }
}
