import { printable, QuorateError, type Reason, undefineCommand } from "@quorate/contracts";
import { hasEmulatedTpm, type Hypervisor, uuidOf } from "@quorate/host";

interface Deps {
  readonly hypervisor: Pick<Hypervisor, "domains" | "undefine" | "snapshots" | "checkpoints">;
  logReason(reason: Reason): void;
}

/** Removes libvirt's definition of a VM that has just become managed. Returns a warning if it stays. */
export async function removeDefinition(
  { hypervisor, logReason }: Deps,
  vm: string,
  { xml, running }: { xml: string; running?: boolean | undefined },
) {
  try {
    const domain = (await hypervisor.domains()).find(({ name, persistent }) => name === vm && persistent);
    if (domain?.uuid !== uuidOf(xml)) return [];
    // libvirt accepts the removal for a running domain, and deletes these when it ends.
    const hasMetadata = async () =>
      (await hypervisor.snapshots(vm)).length > 0 || (await hypervisor.checkpoints(vm)).length > 0;
    if (running === true && (hasEmulatedTpm(xml) || (await hasMetadata())))
      return [
        "libvirt keeps its own definition, which is not used. Without it, the VM's snapshots, checkpoints or TPM state would be deleted when it stops.",
      ];
    await hypervisor.undefine(domain.uuid);
    const message = `libvirt's definition of ${vm} was removed, because the cluster has stored it.`;
    logReason({ code: "VM_DEFINITION_TAKEN_OVER", message, facts: { vm } });
    return [];
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return [
      printable(
        `libvirt keeps its own definition, which is not used. ${error.message} To remove it: ${undefineCommand(vm)}`,
      ),
    ];
  }
}
