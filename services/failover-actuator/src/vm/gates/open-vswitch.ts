/** Prevents a VM with gated Open vSwitch ports from running on a host where they would bypass the gate. */
import { QuorateError, quotedForShell } from "@quorate/contracts";
import type { Hypervisor, VmDefinition } from "@quorate/host";
import { localBridge } from "@quorate/host/resources";

export function hasGatedPorts({ nics }: VmDefinition): boolean {
  return nics.some(({ hooked }) => hooked === true);
}

/** Throws QuorateError if a port that counts as gated would bypass the gate on this host. */
export async function refuseBypassedPorts(
  { name, nics }: VmDefinition,
  hypervisor: Hypervisor,
): Promise<void> {
  for (const nic of nics.filter(({ hooked }) => hooked === true)) {
    const source = await localBridge(nic, hypervisor.resources);
    const bypass = await hypervisor.openVswitchBypass(source);
    if (bypass === null) continue;
    throw new QuorateError(
      "TOOL_FAILED",
      `The Open vSwitch port of ${name} could not be cut off on this host: ${bypass}.`,
      `Set up ${source} as on the other hosts. Or define ${quotedForShell(name)} again on this host, so that its failover waits for proof that the host is off.`,
    );
  }
}
