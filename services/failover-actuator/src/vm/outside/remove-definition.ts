import { KEEP_FIRMWARE_STATE, printable, QuorateError, quotedForShell } from "@quorate/contracts";
import type { Hypervisor } from "@quorate/host";

/** Removes libvirt's definition of a VM that has just become managed. Returns a warning if it stays. */
export async function removeDefinition(hypervisor: Pick<Hypervisor, "domains" | "undefine">, vm: string) {
  try {
    const domain = (await hypervisor.domains()).find(({ name, persistent }) => name === vm && persistent);
    if (domain !== undefined) await hypervisor.undefine(domain.uuid);
    return [];
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const command = ["virsh undefine", quotedForShell(vm), "--snapshots-metadata", ...KEEP_FIRMWARE_STATE];
    return [
      printable(
        `libvirt keeps its own definition, which is not used. ${error.message} To remove it: ${command.join(" ")}`,
      ),
    ];
  }
}
