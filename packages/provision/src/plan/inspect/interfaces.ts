/** Reads a host's interfaces from the output of `ip -json address show`. */
import { z } from "zod";
import type { HostInterface, InterfaceAddress } from "./facts.ts";

const AddressSchema = z.object({
  local: z.string().optional(),
  prefixlen: z.number(),
  scope: z.string(),
  dynamic: z.boolean().optional(),
  secondary: z.boolean().optional(),
  deprecated: z.boolean().optional(),
});

export const InterfacesSchema = z.array(
  z.object({
    ifname: z.string(),
    mtu: z.number(),
    flags: z.array(z.string()),
    address: z.string().optional(),
    link_type: z.string().optional(),
    master: z.string().optional(),
    link: z.string().nullish(),
    addr_info: z.array(AddressSchema),
  }),
);

/** `kinds` has the kernel's kind by interface name, for those kinds that the inspection asks for. */
export function readInterfaces(
  listed: z.infer<typeof InterfacesSchema>,
  kinds: Readonly<Record<string, string>>,
): HostInterface[] {
  return listed.map(({ ifname, mtu, flags, address, link_type: linkType, link, addr_info: addresses }) => ({
    name: ifname,
    kind: interfaceKind(kinds[ifname], linkType),
    lower: listed.flatMap((other) => (other.master === ifname || other.ifname === link ? other.ifname : [])),
    mtu,
    isUp: flags.includes("UP"),
    hasCarrier: flags.includes("LOWER_UP"),
    mac: address ?? "",
    addresses: addresses.flatMap(readAddress),
  }));
}

function interfaceKind(kind: string | undefined, linkType: string | undefined): HostInterface["kind"] {
  if (kind === "bridge" || kind === "openvswitch" || kind === "macvtap") return kind;
  return kind === undefined && (linkType === "ether" || linkType === "infiniband") ? "plain" : "virtual";
}

function readAddress(listed: z.infer<typeof AddressSchema>): InterfaceAddress[] {
  const { local: address, prefixlen: prefixLength, scope, dynamic, secondary, deprecated } = listed;
  if (address === undefined || scope !== "global") return [];
  const hasNoNetwork = prefixLength === (address.includes(":") ? 128 : 32);
  const isFloating = secondary === true || deprecated === true || hasNoNetwork;
  return [{ address, prefixLength, kind: isFloating ? "floating" : dynamic === true ? "dynamic" : "static" }];
}
