/** What the kinds have in common to which QEMU connects by itself. The gate of the VM's process fences them. */
import { DEFAULT_PORTS, type DiskLayer, hostsOf } from "../definition/disk-layers.ts";
import { attribute, elementsIn, mayHaveValue, readXml } from "../definition/xml-elements.ts";

export function usesProtocol({ type, source }: DiskLayer, protocol: string): boolean {
  return type === "network" && source.getAttribute("protocol") === protocol;
}

/** Whether any image of the definition is reached by one of these protocols. */
export function namesProtocol(xml: string, ...protocols: readonly string[]): boolean {
  return (
    protocols.some((protocol) => mayHaveValue(xml, protocol)) &&
    elementsIn(readXml(xml), "source").some((source) => protocols.includes(attribute(source, "protocol")))
  );
}

/** The servers that the image names, as `address:port`. */
export function serversOf({ source }: DiskLayer): string[] {
  const port = DEFAULT_PORTS[source.getAttribute("protocol") ?? ""] ?? "";
  return hostsOf(source).map((host) => `${host.getAttribute("name")}:${host.getAttribute("port") ?? port}`);
}
