/** The NICs of a running VM, and how the gate knows each of them. */
import type { NicLink } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { child } from "./disk-layers.ts";
import { isLibvirtBridge } from "./libvirt-networks.ts";
import { parseDomain } from "./parse-domain.ts";
import { isStartedOutside } from "./prepare-definition.ts";
import { readNic, readUuid } from "./read-definition.ts";
import { isVmLink, tapName, vmMac, vmNumber } from "./vm-number.ts";
import { attribute, devicesOf } from "./xml-elements.ts";

export function tapOf(nic: Element): string {
  return attribute(child(nic, "target"), "dev");
}

export function numberOf(domain: Element): number {
  return vmNumber(readUuid(domain, "the VM", "the definition"));
}

/** The index in the name of the NIC's tap, or null if Quorate has not named it for this VM. */
export function tapIndexOf(nic: Element, number: number): number | null {
  const index = Number(/\.(\d+)$/.exec(tapOf(nic))?.[1] ?? 0);
  return tapOf(nic) === tapName(number, index) ? index : null;
}

/**
 * `nicCount` covers the taps that Quorate has named, whose indexes have a gap after a NIC was detached. `added` lists the
 * other taps on Linux bridges.
 */
export function runningTaps(live: string): { nicCount: number; added: string[] } {
  const domain = parseDomain(live, "the running VM");
  const nics = isStartedOutside(domain) ? [] : devicesOf(domain, "interface");
  const number = numberOf(domain);
  const bridged = nics.filter(
    (nic) => attribute(child(nic, "source"), "bridge") !== "" && child(nic, "virtualport") === null,
  );
  return {
    nicCount: 1 + Math.max(-1, ...nics.flatMap((nic) => tapIndexOf(nic, number) ?? [])),
    added: bridged.map(tapOf).filter((tap) => tap !== "" && !isVmLink(tap)),
  };
}

/** The running NICs that neither definition has. Only the MAC address links them, because libvirt chooses the rest. */
export function undefinedNics(running: Element, defined: Element, started: Element): Element[] {
  const nics = devicesOf(running, "interface");
  const known = new Set([...macsOf(defined), ...macsOf(started)]);
  // An earlier version left a missing MAC address to libvirt, so such a NIC is known only by its tap.
  const isUnnamed = devicesOf(started, "interface").some((nic) => macOf(nic) === "");
  return nics.filter((nic) => !known.has(macOf(nic)) && !(isUnnamed && isVmLink(tapOf(nic))));
}

/** The links that NICs were attached or switched to since the start. A libvirt network's bridge differs between hosts. */
export function addedNics(live: string, ran: string): NicLink[] {
  const known = linksOf(ran).map(({ network, source }) => network ?? source);
  return linksOf(live).filter(({ network, source }) => source !== "" && !known.includes(network ?? source));
}

function linksOf(xml: string): NicLink[] {
  return devicesOf(parseDomain(xml, "the running VM"), "interface").map((nic) => {
    const { kind, source } = readNic(nic);
    const network = attribute(child(nic, "source"), "network");
    // A running domain's XML names a network's bridge, but not its kind.
    return {
      kind,
      source,
      ...(network !== "" && { network }),
      ...(isLibvirtBridge(source) && { isPerHost: true }),
    };
  });
}

export function nameOfNic(nic: Element): string {
  return `interface ${tapOf(nic) || `of type ${attribute(nic, "type")}`} (${macOf(nic)})`;
}

function macsOf(domain: Element): string[] {
  return devicesOf(domain, "interface").map((nic, index) => macOf(nic) || vmMac(numberOf(domain), index));
}

function macOf(nic: Element): string {
  return attribute(child(nic, "mac"), "address").toLowerCase();
}
