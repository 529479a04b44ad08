import { parseAddress } from "@quorate/contracts/addresses";
import type { ConfKeyValue, ConfSection } from "./syntax/document.ts";
import { keysOf, lastKey, sectionsNamed } from "./syntax/document.ts";

/** A node of corosync 1's style: `totem { interface { member { memberaddr } } }`. */
export interface Member {
  readonly entry: ConfKeyValue;
  readonly address: string;
  readonly nodeId: number;
}

/** Every `node` of every `nodelist`. */
export function nodeSections(root: ConfSection): ConfSection[] {
  return sectionsNamed(root, "nodelist").flatMap((nodelist) => sectionsNamed(nodelist, "node"));
}

/**
 * Returns the link numbers under which the nodes have addresses. They may have gaps: corosync leaves `ring0_addr` and
 * `ring2_addr` when link 1 is removed. A ring's number is its index in this list.
 */
export function linksOf(root: ConfSection): number[] {
  const keys = nodeSections(root).flatMap(keysOf);
  const links = keys.flatMap(({ key }) => /^ring([0-7])_addr$/.exec(key)?.slice(1).map(Number) ?? []);
  return [...new Set([0, ...links])].sort((left, right) => left - right);
}

/** Every `interface` of every `totem`. */
export function interfaceSections(root: ConfSection): ConfSection[] {
  return sectionsNamed(root, "totem").flatMap((totem) => sectionsNamed(totem, "interface"));
}

/**
 * Returns the members of ring 0 in file order, with the node id that corosync 2 and 3 derive: the IPv4 address as a
 * number. IPv6 members have no id and are left out. So are the members of other rings, because nothing ties them to
 * those of ring 0.
 */
export function membersOf(root: ConfSection): Member[] {
  const members: Member[] = [];
  for (const section of interfaceSections(root)) {
    const ring = lastKey(section, "ringnumber") ?? lastKey(section, "linknumber");
    if (ring !== undefined && Number(ring.value) !== 0) continue;
    for (const entry of memberEntries(section)) {
      const address = parseAddress(entry.value);
      if (address?.family === 4)
        members.push({ entry, address: address.text, nodeId: Number.parseInt(address.bits, 2) });
    }
  }
  return members;
}

/** Every `memberaddr` inside an `interface`. */
export function memberEntries(interfaceSection: ConfSection): ConfKeyValue[] {
  return sectionsNamed(interfaceSection, "member")
    .flatMap(keysOf)
    .filter((entry) => entry.key === "memberaddr");
}
