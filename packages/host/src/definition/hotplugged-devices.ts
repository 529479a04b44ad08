import { UNGATED_PROCESS_NOTE } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { parseDomain } from "./parse-domain.ts";
import { isStartedOutside } from "./prepare-definition.ts";
import { readUuid } from "./read-definition.ts";
import { child, children, layersOf, nameOfLayer } from "./disk-layers.ts";
import { vmMac, vmNumber, TAP_PREFIX } from "./vm-number.ts";
import { applyResolvedVolumes } from "./libvirt-volumes.ts";
import { disksOf, isReplacedByAnother } from "./running-disks.ts";
import { addedResources, largerSize, type VmSize } from "./running-size.ts";
import { isGatedPort } from "./open-vswitch.ts";

export interface HotpluggedDevices {
  /** Descriptions of what the VM loses at a restart. */
  readonly names: readonly string[];
  /** Whether any of it bypasses the gates. */
  readonly bypassesGates: boolean;
  /** The VM's memory and CPUs, if it has more of either than its definition. */
  readonly size?: VmSize;
}

/**
 * Finds what was hot-plugged into a running VM and is missing from its definition. `ran` is the definition with which
 * the VM was started, and `vacated` lists the targets from which the defined disk was detached.
 */
export function hotpluggedDevices(
  live: string,
  definition: string,
  ran = definition,
  vacated: readonly string[] = [],
): HotpluggedDevices {
  const running = parseDomain(live, "the running VM");
  const defined = parseDomain(definition, "the definition");
  const known = disksOf(defined);
  const isOutside = isStartedOutside(running);
  const started = ran === definition ? defined : parseDomain(ran, "the definition");
  applyResolvedVolumes(running, defined);
  const disks = [...disksOf(running)].filter(([target, disk]) => {
    const named = known.get(target);
    return named === undefined || (vacated.includes(target) && isReplacedByAnother(named, disk));
  });
  const unresolved = macsOnUnresolvedNetworks(started);
  const nics = tagged(running, "interface").filter(
    (nic) => !isOutside && !tapOf(nic).startsWith(TAP_PREFIX) && !unresolved.includes(macOf(nic)),
  );
  // NICs that are not Quorate's taps have no predictable name, so they are compared by count.
  const ungated = tagged(defined, "interface").filter((nic) => !isTap(nic) && !isOnNetwork(nic)).length;
  // An Open vSwitch port that was redefined as gated keeps its old tap until the next start.
  const gatedPortsOf = (domain: Element) => tagged(domain, "interface").filter(isGatedPort).length;
  const others = ungated + Math.max(0, gatedPortsOf(defined) - gatedPortsOf(started));
  const hotpluggedNics = nics.filter(isTap).concat(nics.filter((nic) => !isTap(nic)).slice(others));
  const devices = ["hostdev", "filesystem", "shmem"].filter(
    (tag) => tagged(running, tag).length > tagged(defined, tag).length,
  );
  const size = largerSize(running, defined);
  return {
    ...(size === null ? {} : { size }),
    names: [
      ...(isOutside ? [UNGATED_PROCESS_NOTE] : []),
      ...disks.map(
        ([target, disk]) => `disk ${target} (${layersOf(disk).slice(0, 1).map(nameOfLayer).join()})`,
      ),
      ...hotpluggedNics.map((nic) => `interface ${tapOf(nic)} (${macOf(nic)})`),
      ...devices.map((tag) => `a <${tag}> of this host`),
      ...addedResources(running, defined),
    ],
    bypassesGates: isOutside || hotpluggedNics.length + devices.length > 0,
  };
}

/**
 * A running domain shows such a NIC with the type that its network resolved to, so only the MAC links it to the
 * definition.
 */
function macsOnUnresolvedNetworks(domain: Element): string[] {
  return tagged(domain, "interface").flatMap((nic, index) => {
    if (!isOnNetwork(nic)) return [];
    const named = child(nic, "mac")?.getAttribute("address")?.toLowerCase();
    return named || vmMac(vmNumber(readUuid(domain, "the VM", "the definition")), index);
  });
}

function isOnNetwork(nic: Element): boolean {
  return nic.getAttribute("type") === "network";
}

function tagged(domain: Element, tag: string): Element[] {
  const devices = child(domain, "devices");
  return devices === null ? [] : children(devices, tag);
}

/** Whether the NIC is started as a tap that Quorate names. */
function isTap(nic: Element): boolean {
  return nic.getAttribute("type") === "bridge" && (child(nic, "virtualport") === null || isGatedPort(nic));
}

function tapOf(nic: Element): string {
  return child(nic, "target")?.getAttribute("dev") ?? "?";
}

function macOf(nic: Element): string {
  return child(nic, "mac")?.getAttribute("address") ?? "?";
}
