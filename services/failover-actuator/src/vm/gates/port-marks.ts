/** Decides, when a VM is defined, which of its Open vSwitch ports are gated. */
import { type Hypervisor, markOpenVswitchPorts } from "@quorate/host";
import type { VmsLoop } from "@quorate/core-vm";

export interface PortMarksDeps {
  readonly hypervisor: Pick<Hypervisor, "openVswitchBypass">;
  readonly vmLoop: Pick<VmsLoop, "cluster">;
}

/**
 * Marks the ports as gated only once every host has reported 1.1.0 or later, because an older one may not gate them.
 * A VM that is adopted while running is not marked, because the gate could not find its tap by name.
 */
export function withGatedPorts(
  xml: string,
  { hypervisor, vmLoop }: PortMarksDeps,
  isRunning: boolean,
): Promise<string> {
  const mayGate = !isRunning && vmLoop.cluster.possiblyUnsupportedHosts().length === 0;
  return markOpenVswitchPorts(
    xml,
    async (bridge) => mayGate && (await hypervisor.openVswitchBypass(bridge)) === null,
  );
}
