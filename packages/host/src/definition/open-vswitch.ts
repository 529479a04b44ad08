/**
 * Handles NICs on Open vSwitch. Whether one can be gated depends on the bridge's datapath, which the definition does
 * not name. So the datapath is looked up when the VM is defined, and the stored definition marks each NIC that is to be
 * gated.
 */
import type { Element } from "@xmldom/xmldom";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";
import { child } from "./disk-layers.ts";
import { attribute } from "./xml-elements.ts";

/** Quorate's own attribute on `<virtualport>`, which libvirt ignores. */
const MARK = "gated";
export const OVS_VSCTL = ["ovs-vsctl", "--timeout=3"];

export function isOpenVswitchPort(nic: Element): boolean {
  return attribute(child(nic, "virtualport"), "type") === "openvswitch";
}

export function isGatedPort(nic: Element): boolean {
  return isOpenVswitchPort(nic) && attribute(child(nic, "virtualport"), MARK) === "yes";
}

export function markPort(nic: Element, isGated: boolean): void {
  if (isGated) child(nic, "virtualport")?.setAttribute(MARK, "yes");
  else child(nic, "virtualport")?.removeAttribute(MARK);
}

/**
 * Why frames of this bridge's ports would bypass the netdev hooks; null if they pass them. The userspace datapath reads a
 * tap through a packet socket, and hardware offload redirects frames in tc. Both come before the ingress hook.
 */
export async function openVswitchBypass(context: HostContext, bridge: string): Promise<string | null> {
  const link = await runTool(context, ["ip", "-j", "-d", "link", "show", "dev", bridge]);
  if (link.exitCode !== 0) return `this host has no bridge ${bridge}`;
  const [found] = JSON.parse(link.output) as { linkinfo?: { info_kind?: string } }[];
  if (found?.linkinfo?.info_kind !== "openvswitch")
    return `${bridge} does not use the kernel datapath of Open vSwitch`;
  const query = ["--if-exists", "get", "Open_vSwitch", ".", "other_config:hw-offload"];
  const offload = await runTool(context, [...OVS_VSCTL, ...query]).catch(() => null);
  if (offload?.exitCode !== 0) return "ovs-vsctl does not say whether Open vSwitch uses hardware offload";
  return /true/i.test(offload.output) ? "Open vSwitch uses hardware offload" : null;
}
