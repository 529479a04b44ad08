import { QuorateError } from "@quorate/contracts";
import { z } from "zod";
import type { IpTool } from "../tools/ip-tool.ts";
import type { Carrier } from "./carrier.ts";

const LinksSchema = z.array(
  z.object({
    ifname: z.string().optional(),
    flags: z.array(z.string()).optional(),
    /** The device below this one, or a veth's peer. */
    link: z.string().nullish(),
  }),
);
type Link = z.infer<typeof LinksSchema>[number];

/** The kinds of link that lead to a guest of this host: a VM's tap and a container's veth. */
const GUEST_KINDS = ["tun", "veth"] as const;
/** The kinds of link that copy the carrier of the device below them. */
const STACKED_KINDS = ["vlan", "macvlan"] as const;

/**
 * Reads the kernel's LOWER_UP flag through netlink, because /sys may show another network namespace's devices. A bridge
 * has carrier while any of its ports has, including a guest's, so for a bridge only the ports that leave the host
 * count. That holds for a VLAN on top of a bridge too.
 */
export function createRealCarrier(tool: IpTool): Carrier {
  const links = async (which: string): Promise<Link[]> =>
    LinksSchema.parse((await tool.command(`link show ${which}`)) ?? []).filter(
      ({ ifname }) => ifname !== undefined,
    );

  async function linkOf(device: string): Promise<Link | undefined> {
    const query = async () => (await links(`dev ${device}`)).find(({ ifname }) => ifname === device);
    const link = await query();
    if (link !== undefined) return link;
    // A long-lived `ip` caches the old index of a recreated device, and prints nothing for it.
    await tool.close();
    return await query();
  }

  /** Returns the ports that leave the host. A veth to another namespace counts if there is no other kind of uplink. */
  async function uplinksOf(device: string): Promise<Link[]> {
    let ports = await links(`master ${device}`);
    for (const kind of GUEST_KINDS) {
      if (ports.length === 0) break;
      const guests = new Set((await links(`master ${device} type ${kind}`)).map(({ ifname }) => ifname));
      const others = ports.filter(({ ifname }) => !guests.has(ifname));
      if (others.length === 0) return kind === "tun" ? [] : ports;
      ports = others;
    }
    return ports;
  }

  async function parentOf({ ifname, link }: Link): Promise<Link | undefined> {
    if (typeof link !== "string") return undefined;
    for (const kind of STACKED_KINDS)
      if ((await links(`dev ${ifname} type ${kind}`)).length > 0) return await linkOf(link);
    return undefined;
  }

  async function hasCarrier(own: Link): Promise<boolean> {
    if (!isUp(own)) return false;
    const parent = await parentOf(own);
    if (parent !== undefined) return await hasCarrier(parent);
    const uplinks = await uplinksOf(own.ifname ?? "");
    for (const uplink of uplinks.filter(isUp)) {
      const below = await parentOf(uplink);
      if (below === undefined || (await hasCarrier(below))) return true;
    }
    return uplinks.length === 0;
  }

  return {
    async inspect(device) {
      try {
        const own = await linkOf(device);
        if (own === undefined) return "missing";
        return (await hasCarrier(own)) ? "up" : "down";
      } catch (error) {
        if (error instanceof QuorateError && error.code === "INTERFACE_MISSING") return "missing";
        throw error;
      }
    },
  };
}

function isUp({ flags = [] }: Link): boolean {
  return flags.includes("UP") && flags.includes("LOWER_UP");
}
