import { isAdoptedProcess, runningDefinition } from "@quorate/contracts";
import type { VmHostState } from "@quorate/core-vm";
import type { Definitions } from "../inventory/definitions.ts";

/**
 * Whether a VM that was adopted in place has a network disk. The gate otherwise admits libvirt's user only while it has
 * a connection, so a load during a restart of the storage would shut the VM out for good.
 */
export function hasAdoptedNetworkDisk(
  { vms }: Pick<VmHostState, "vms">,
  definitions: Pick<Definitions, "peek">,
): boolean {
  return Object.values(vms).some(({ record }) => {
    if (record === null || !isAdoptedProcess(record)) return false;
    const disks = definitions.peek(runningDefinition(record))?.parsed.disks ?? [];
    return disks.some(({ images }) => images.some(({ kind }) => kind === "network"));
  });
}
