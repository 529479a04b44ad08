/** Decides, when a VM is defined, which of its Open vSwitch ports are gated. */
import { type FeatureInUse, hostsWithout, type NodeId } from "@quorate/contracts";
import { type Hypervisor, markOpenVswitchPorts } from "@quorate/host";
import type { Inventory, VmsLoop } from "@quorate/core-vm";
import type { Definitions } from "../inventory/definitions.ts";
import { hasGatedPorts } from "./open-vswitch.ts";

export interface PortMarksDeps {
  readonly hypervisor: Pick<Hypervisor, "openVswitchBypass">;
  readonly vmLoop: Pick<VmsLoop, "cluster">;
  readonly otherNodes: () => NodeId[];
}

interface GatedPortsDeps {
  readonly inventory: Pick<Inventory, "all">;
  readonly definitions: Pick<Definitions, "peek">;
}

const FEATURE = "open-vswitch-gate";

/**
 * Marks the ports as gated only if all hosts support the mark: an older host would start the VM ungated although its
 * record claims a gate. A VM that is adopted while running is not marked, because the gate could not find its tap by
 * name.
 */
export function withGatedPorts(
  xml: string,
  { hypervisor, vmLoop, otherNodes }: PortMarksDeps,
  isRunning: boolean,
): Promise<string> {
  const mayGate = !isRunning && hostsWithout(FEATURE, otherNodes(), vmLoop.cluster.reports).length === 0;
  return markOpenVswitchPorts(
    xml,
    async (bridge) => mayGate && (await hypervisor.openVswitchBypass(bridge)) === null,
  );
}

export function gatedPortsInUse({ inventory, definitions }: GatedPortsDeps): FeatureInUse[] {
  const vms = inventory.all().flatMap(({ record: { vm, wanted, definition, started } }) => {
    const known = [definition, started?.definition ?? definition].flatMap(
      (digest) => definitions.peek(digest) ?? [],
    );
    return wanted !== "undefined" && known.some(({ parsed }) => hasGatedPorts(parsed)) ? [vm] : [];
  });
  if (vms.length === 0) return [];
  const message = `The Open vSwitch ports of ${vms.join(", ")} are gated, and an older version would leave them open.`;
  return [
    {
      feature: FEATURE,
      message,
      remedy: "Remove these VMs with quorate vm forget, and define them again afterwards.",
    },
  ];
}
