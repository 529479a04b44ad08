import { printable, QuorateError, undefineCommand } from "@quorate/contracts";
import type { Hypervisor } from "@quorate/host";

/** Removes libvirt's definition of a VM that has just become managed. Returns a warning if it stays. */
export async function removeDefinition(hypervisor: Pick<Hypervisor, "domains" | "undefine">, vm: string) {
  try {
    const domain = (await hypervisor.domains()).find(({ name, persistent }) => name === vm && persistent);
    if (domain !== undefined) await hypervisor.undefine(domain.uuid);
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
