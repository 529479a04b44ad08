import { OUTSIDE_PROCESS } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { isStartedOutside, parseDomain, readUuid } from "./definition.ts";
import { child, children, layersOf, nameOfLayer } from "./disk-layers.ts";
import { vmMac, vmNumber, TAP_PREFIX } from "./machine-number.ts";
import { disksOf } from "./running-disks.ts";
import { addedResources, largerSize, type VmSize } from "./running-size.ts";
import { isGatedPort } from "./open-vswitch.ts";

export interface GivenDevices {
  /** In words: what a restart loses. */
  readonly names: readonly string[];
  /** Something of it passes by the gates. */
  readonly passesBy: boolean;
  /** Its memory and CPUs, if it has more of either than its definition. */
  readonly size?: VmSize;
}

/**
 * What a running machine has and its definition has not: it was plugged in while it ran. `ran`: the definition that it was
 * started by.
 */
export function givenDevices(live: string, definition: string, ran = definition): GivenDevices {
  const running = parseDomain(live, "the running VM");
  const defined = parseDomain(definition, "the definition");
  const known = disksOf(defined);
  const disks = [...disksOf(running)].filter(([target]) => !known.has(target));
  const isOutside = isStartedOutside(running);
  const started = ran === definition ? defined : parseDomain(ran, "the definition");
  const unresolved = macsOnUnresolvedNetworks(started);
  const nics = tagged(running, "interface").filter(
    (nic) => !isOutside && !tapOf(nic).startsWith(TAP_PREFIX) && !unresolved.includes(macOf(nic)),
  );
  // Those that are no taps of ours have no name that is known beforehand.
  const ungated = tagged(defined, "interface").filter((nic) => !isTap(nic) && !isOnNetwork(nic)).length;
  // An Open vSwitch port that was defined again to be gated keeps its old tap until the next start.
  const gatedPortsOf = (domain: Element) => tagged(domain, "interface").filter(isGatedPort).length;
  const others = ungated + Math.max(0, gatedPortsOf(defined) - gatedPortsOf(started));
  const givenNics = nics.filter(isTap).concat(nics.filter((nic) => !isTap(nic)).slice(others));
  const devices = ["hostdev", "filesystem", "shmem"].filter(
    (tag) => tagged(running, tag).length > tagged(defined, tag).length,
  );
  const size = largerSize(running, defined);
  return {
    ...(size === null ? {} : { size }),
    names: [
      ...(isOutside ? [OUTSIDE_PROCESS] : []),
      ...disks.map(
        ([target, disk]) => `disk ${target} (${layersOf(disk).slice(0, 1).map(nameOfLayer).join()})`,
      ),
      ...givenNics.map((nic) => `interface ${tapOf(nic)} (${macOf(nic)})`),
      ...devices.map((tag) => `a <${tag}> of this host`),
      ...addedResources(running, defined),
    ],
    passesBy: isOutside || givenNics.length + devices.length > 0,
  };
}

/** A running domain shows such a NIC as whatever its network made of it, so only its address tells that it was defined. */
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

/** One that is started with a name of ours. */
function isTap(nic: Element): boolean {
  return nic.getAttribute("type") === "bridge" && (child(nic, "virtualport") === null || isGatedPort(nic));
}

function tapOf(nic: Element): string {
  return child(nic, "target")?.getAttribute("dev") ?? "?";
}

function macOf(nic: Element): string {
  return child(nic, "mac")?.getAttribute("address") ?? "?";
}
