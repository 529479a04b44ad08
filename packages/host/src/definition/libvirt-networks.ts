/**
 * Handles interfaces of type `network`. Such a NIC is stored as the bridge interface that it resolves to, because older
 * releases gate only bridge NICs. It is started as type `network` again, so that each host's libvirt picks its own bridge
 * and VLAN.
 * See docs/adr/0050-hosts-report-what-they-offer.md.
 */
import type { Element } from "@xmldom/xmldom";
import { child, children } from "./disk-layers.ts";
import { appendCopy, attribute, descendant, devicesOf, parseLibvirtXml } from "./xml-elements.ts";

/** Quorate's own attribute on a NIC's `<source>`: the kind of network that the NIC was resolved to. */
const FORWARD = "forward";
/** Quorate's own attribute on a NIC's child element: it was copied from the network, not written by the user. */
const INHERITED = "inherited";
const INHERITED_TAGS = ["vlan", "virtualport", "port", "bandwidth"];

/** How a libvirt network connects its VMs. `macvtap` and `hostdev` have no bridge. */
export type NetworkKind = "bridge" | "openvswitch" | "nat" | "routed" | "isolated" | "macvtap" | "hostdev";

/** Networks whose bridge libvirt creates on each host, with no connection to the others. */
const PER_HOST: Readonly<Record<string, string>> = {
  nat: "a NAT network: there it is behind that host's address, and reaches only that host's VMs directly",
  routed: "a routed network: it is reached there only if your router sends its subnet to that host",
  isolated: "an isolated network: there it reaches only that host and its VMs",
};

export function isPerHost(kind: string | null): boolean {
  return Object.hasOwn(PER_HOST, kind ?? "");
}

/** libvirt gives such names to the bridges of those networks, and a NIC may name the bridge instead of the network. */
export function isLibvirtBridge(name: string): boolean {
  return /^virbr\d+$/.test(name);
}

/** The libvirt network that a NIC is on. */
export interface NicNetwork {
  readonly name: string;
  /** Null if the host where the VM was defined did not have the network. */
  readonly kind: string | null;
  /** Empty for the network's default portgroup, if it has one. */
  readonly portgroup: string;
}

export function networkOfNic(nic: Element): NicNetwork | null {
  const source = child(nic, "source");
  const [name, kind] = [attribute(source, "network"), attribute(source, FORWARD)];
  if (name === "" || (attribute(nic, "type") !== "network" && kind === "")) return null;
  return { name, kind: kind === "" ? null : kind, portgroup: attribute(source, "portgroup") };
}

/** What the XML of a network says about the NICs on it. */
export function readNetwork(xml: string): { kind: NetworkKind; bridge: string; portgroups: string[] } {
  const network = parseLibvirtXml(xml);
  return {
    kind: kindOf(network),
    bridge: attribute(child(network, "bridge"), "name"),
    portgroups: children(network, "portgroup").map((group) => attribute(group, "name")),
  };
}

function kindOf(network: Element): NetworkKind {
  const forward = child(network, "forward");
  const mode = forward === null ? "none" : attribute(forward, "mode") || "nat";
  if (mode === "none") return "isolated";
  if (mode === "nat" || mode === "hostdev") return mode;
  if (mode === "route" || mode === "open") return "routed";
  if (mode !== "bridge" || attribute(child(network, "bridge"), "name") === "") return "macvtap";
  const ports = [...network.getElementsByTagName("virtualport")];
  return ports.some((port) => attribute(port, "type") === "openvswitch") ? "openvswitch" : "bridge";
}

/** Whether a NIC on a network of this kind is a tap on a bridge. */
export function hasBridge(kind: string | null): boolean {
  return kind !== null && kind !== "macvtap" && kind !== "hostdev";
}

/** Rewrites the NIC as the interface that it becomes on the given network. */
export function resolveNic(nic: Element, networkXml: string): void {
  restoreNic(nic);
  const network = parseLibvirtXml(networkXml);
  const kind = kindOf(network);
  const source = child(nic, "source");
  source?.setAttribute(FORWARD, kind);
  // A running domain's XML has the port that libvirt made for that run.
  source?.removeAttribute("portid");
  if (!hasBridge(kind)) return;
  nic.setAttribute("type", "bridge");
  source?.setAttribute("bridge", attribute(child(network, "bridge"), "name"));
  const wanted = attribute(source, "portgroup");
  const group = children(network, "portgroup").find((each) =>
    wanted === "" ? attribute(each, "default") === "yes" : attribute(each, "name") === wanted,
  );
  for (const tag of INHERITED_TAGS) {
    const [own, inherited] = [child(nic, tag), descendant(group ?? null, tag) ?? child(network, tag)];
    if (inherited === null) continue;
    if (own === null) appendCopy(nic, inherited).setAttribute(INHERITED, "yes");
    else if (tag === "virtualport" && attribute(own, "type") === "")
      own.setAttribute("type", attribute(inherited, "type"));
  }
}

/** Turns the domain's resolved NICs back into interfaces of type `network`. */
export function restoreNics(domain: Element): void {
  for (const nic of devicesOf(domain, "interface")) if (networkOfNic(nic)?.kind != null) restoreNic(nic);
}

function restoreNic(nic: Element): void {
  nic.setAttribute("type", "network");
  for (const name of [FORWARD, "bridge"]) child(nic, "source")?.removeAttribute(name);
  for (const each of INHERITED_TAGS.flatMap((tag) => children(nic, tag)))
    if (each.hasAttribute(INHERITED)) nic.removeChild(each);
}

/** Explains why a NIC of type `network` cannot be gated. */
export function obstacleOfNetwork({ name, kind }: NicNetwork): string {
  const what = `the interface on the libvirt network ${name} cannot be cut off`;
  if (kind === null)
    return `${what}: that network was not looked up, or not found, when the VM was defined. Define the VM again on a host that has it`;
  return `${what}: that network uses ${kind === "hostdev" ? "PCI passthrough" : kind}, not a bridge`;
}

/** Describes what differs on another host for NICs on host-local networks. */
export function networkNotes(domain: Element): string[] {
  const notes = devicesOf(domain, "interface").flatMap((nic) => {
    const network = networkOfNic(nic);
    const note = PER_HOST[network?.kind ?? ""];
    return network === null || note === undefined ? [] : [`its libvirt network ${network.name} is ${note}`];
  });
  return [...new Set(notes)];
}
