import { XMLSerializer } from "@xmldom/xmldom";
import { parseDomain } from "./parse-domain.ts";
import { child } from "./disk-layers.ts";
import { isOpenVswitchPort, markPort } from "./open-vswitch.ts";
import { attribute, devicesOf } from "./xml-elements.ts";

/** Marks the Open vSwitch ports of a definition that are to be gated, and removes any other such mark. */
export async function markOpenVswitchPorts(
  xml: string,
  canGate: (bridge: string) => Promise<boolean>,
): Promise<string> {
  if (!xml.includes("openvswitch")) return xml;
  const domain = parseDomain(xml, "the definition");
  for (const nic of devicesOf(domain, "interface").filter(isOpenVswitchPort)) {
    const bridge = attribute(child(nic, "source"), "bridge");
    markPort(nic, attribute(nic, "type") === "bridge" && bridge !== "" && (await canGate(bridge)));
  }
  return new XMLSerializer().serializeToString(domain);
}
