/** Decides, when a VM is defined, which of its Open vSwitch ports are gated. */
import { type Hypervisor, markOpenVswitchPorts } from "@quorate/host";
import type { VmsLoop } from "@quorate/core-vm";

export interface PortMarksDeps {
  readonly hypervisor: Pick<Hypervisor, "openVswitchBypass">;
  readonly vmLoop: Pick<VmsLoop, "cluster">;
}

/**
 * Marks the ports as gated only once every host has reported, because nothing is known about the version of any other.
 * A VM that is adopted while running is not marked, because the gate could not find its tap by name.
 */
export function withGatedPorts(
  xml: string,
  { hypervisor, vmLoop }: PortMarksDeps,
  isRunning: boolean,
): Promise<string> {
  const mayGate = !isRunning && vmLoop.cluster.unheardHosts().length === 0;
  return markOpenVswitchPorts(
    xml,
    async (bridge) => mayGate && (await hypervisor.openVswitchBypass(bridge)) === null,
  );
}
