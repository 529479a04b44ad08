/** Directed cases for a NIC that is attached to a running VM (ADR 92). Each returns whether its rule held. */
import { hotpluggedDevices } from "../../src/definition/hotplugged-devices.ts";
import { runningTaps } from "../../src/definition/running-nics.ts";
import { definitionOf, prepared } from "../hypervisor/hypervisor-suite.ts";

function withNic(port = ""): string {
  const nic = `<interface type='bridge'><source bridge='vmbr0'/>${port}<target dev='vnet0'/></interface>`;
  return prepared("a", 1).replace("</devices>", `${nic}$&`);
}

function countUngated(gatedTaps: readonly string[]): number {
  const definition = definitionOf("a", 1);
  return hotpluggedDevices(withNic(), definition, definition, [], gatedTaps).ungated.length;
}

export const CASES: Record<string, () => boolean> = {
  "an attached NIC bypasses the gate until its own tap is in the VM's group": () =>
    countUngated([]) === 1 && countUngated(["vnet1"]) === 1 && countUngated(["vnet0"]) === 0,
  "only a tap on a Linux bridge is put into the VM's group": () =>
    runningTaps(withNic()).added.join() === "vnet0" &&
    runningTaps(withNic("<virtualport type='openvswitch'/>")).added.length === 0,
  "the gate covers the last tap after an earlier NIC was detached": () =>
    runningTaps(prepared("a", 1).replace(/(qv\w+)\.0/, "$1.2")).nicCount === 3,
};
