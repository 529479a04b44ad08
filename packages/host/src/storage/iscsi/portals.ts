/** These checks run at every poll, so they search the XML instead of parsing it. */
const ISCSI = /\bprotocol\s*=\s*["']iscsi["']/;
const WEB_MEDIUM = /\bprotocol\s*=\s*["'](?:https?|ftps?)["']/;
const CHARACTER_DEVICE_PORT = /\bservice\s*=\s*["'](\d+)["']/g;
const ISCSI_PORT = 3260;
const DNS_PORT = 53;

export function usesIscsi(xml: string): boolean {
  return ISCSI.test(xml);
}

/** Whether the VM's process may have to connect to servers whose addresses are not in its definition. */
export function hasUnnamedServers(xml: string): boolean {
  return ISCSI.test(xml) || WEB_MEDIUM.test(xml);
}

/**
 * Whether a connection from the VM's process to this port may go to an iSCSI portal, because nothing else in the
 * definition explains it.
 */
export function couldBePortal(xml: string, port: number): boolean {
  if (port === ISCSI_PORT) return true;
  // A web server may redirect to any port as well.
  if (port === DNS_PORT || WEB_MEDIUM.test(xml)) return false;
  return ![...xml.matchAll(CHARACTER_DEVICE_PORT)].some(([, each]) => Number(each) === port);
}
