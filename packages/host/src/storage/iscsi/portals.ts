import { WEB_PROTOCOLS } from "../../definition/disk-layers.ts";
import { attribute, elementsIn, readXml } from "../../definition/xml-elements.ts";
import { namesProtocol } from "../network-disks.ts";

const ISCSI_PORT = 3260;
const DNS_PORT = 53;

export function usesIscsi(xml: string): boolean {
  return namesProtocol(xml, "iscsi");
}

/** Whether the VM's process may have to connect to servers whose addresses are not in its definition. */
export function hasUnnamedServers(xml: string): boolean {
  return namesProtocol(xml, "iscsi", ...WEB_PROTOCOLS);
}

/**
 * Whether a connection from the VM's process to this port may go to an iSCSI portal, because nothing else in the
 * definition explains it.
 */
export function couldBePortal(xml: string, port: number): boolean {
  if (port === ISCSI_PORT) return true;
  // A web server may redirect to any port as well.
  if (port === DNS_PORT || namesProtocol(xml, ...WEB_PROTOCOLS)) return false;
  // A character device may connect to a TCP port.
  return !elementsIn(readXml(xml), "source").some((source) => Number(attribute(source, "service")) === port);
}
