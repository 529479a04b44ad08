import type { HostContext } from "./host-context.ts";
import { runToolOrThrow } from "./run-tool.ts";

/** A link as `ip -j -d link show` prints it. */
export interface HostLink {
  readonly ifname: string;
  readonly ifindex: number;
  readonly master?: string;
  readonly group?: string;
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_slave_kind?: string;
    readonly info_data?: { readonly persist?: boolean; readonly vlan_default_pvid?: number };
  };
}

export async function hostLinks(context: HostContext): Promise<ReadonlyMap<string, HostLink>> {
  const links = JSON.parse(await runToolOrThrow(context, ["ip", "-j", "-d", "link", "show"])) as HostLink[];
  return new Map(links.map((link) => [link.ifname, link]));
}
