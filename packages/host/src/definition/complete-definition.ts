import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import type { Element } from "@xmldom/xmldom";
import { domainText, parseDomain } from "./parse-domain.ts";
import { child, children, isOnWebServer } from "./disk-layers.ts";
import { withoutErrorDefaults } from "./error-defaults.ts";
import { usesWebServer } from "../storage/iscsi/portals.ts";

const HOST_NAME = /<host\s[^>]*\bname\s*=\s*["']([^"']+)["']/g;
const WEB_PORTS: Readonly<Record<string, string>> = { http: "80", https: "443", ftp: "21", ftps: "990" };

/**
 * Returns the definition as it is stored: with a UUID, and with storage hosts given by address, as the gates need them.
 * A complete definition is returned byte for byte. A host name that does not resolve is left for `readDefinition` to
 * reject.
 * With `pinsWebServers`, a web or FTP server also gets an address and a port, without which earlier versions refuse the
 * VM.
 */
export async function completeDefinition(
  given: string,
  fileName: string,
  uuidOf: (name: string) => Promise<string>,
  pinsWebServers = false,
): Promise<string> {
  // It may be the XML of a running VM.
  const xml = withoutErrorDefaults(given);
  const hasNames = [...xml.matchAll(HOST_NAME)].some(([, name = ""]) => isName(name));
  const hasWebServers = pinsWebServers && needsConfinement(xml);
  // Most definitions are complete, and need not be parsed.
  if (/<uuid>\s*[^<\s]/.test(xml) && !hasNames && !hasWebServers) return xml;
  const domain = parseDomain(xml, fileName);
  return (await completeDomain(domain, uuidOf, hasWebServers)) ? domainText(domain) : xml;
}

/** Like `completeDefinition`, in place. Returns false if the domain was complete. */
export async function completeDomain(
  domain: Element,
  uuidOf: (name: string) => Promise<string>,
  hasWebServers = false,
): Promise<boolean> {
  const hasUuid = (child(domain, "uuid")?.textContent?.trim() ?? "") !== "";
  const hosts = namedStorageHosts(domain, hasWebServers);
  if (hasUuid && hosts.length === 0 && !hasWebServers) return false;
  for (const { source, host } of hasWebServers ? webHosts(domain) : [])
    if (!host.hasAttribute("port"))
      host.setAttribute("port", WEB_PORTS[source.getAttribute("protocol") ?? ""] ?? "");
  if (!hasUuid) {
    const name = child(domain, "name")?.textContent?.trim() ?? "";
    for (const empty of children(domain, "uuid")) domain.removeChild(empty);
    const uuid = domain.ownerDocument?.createElement("uuid");
    if (uuid !== undefined) {
      uuid.textContent = await uuidOf(name);
      domain.insertBefore(uuid, domain.firstChild);
    }
  }
  const addresses = new Map<string, string | undefined>();
  for (const { source, host, name } of hosts) {
    if (!addresses.has(name)) addresses.set(name, (await lookup(name).catch(() => null))?.address);
    const address = addresses.get(name);
    if (address === undefined) continue;
    host.setAttribute("name", address);
    // QEMU checks the server's certificate against the name.
    const isTls = source.getAttribute("protocol") === "nbd" && source.getAttribute("tls") === "yes";
    if (isTls && !source.getAttribute("tlsHostname")) source.setAttribute("tlsHostname", name);
  }
  return true;
}

/** Whether the definition names a web or FTP server in a way that versions without confinement cannot read. */
export function needsConfinement(xml: string): boolean {
  return (
    usesWebServer(xml) &&
    webHosts(parseDomain(xml, "the definition")).some(
      ({ host }) => isName(host.getAttribute("name") ?? "") || !host.hasAttribute("port"),
    )
  );
}

function webHosts(domain: Element) {
  const sources = [...domain.getElementsByTagName("source")].filter(isOnWebServer);
  return sources.flatMap((source) => children(source, "host").map((host) => ({ source, host })));
}

/** Whether `host` is a DNS name, rather than an IP address or a subnet. */
function isName(host: string): boolean {
  return host !== "" && isIP(host) === 0 && !host.includes("/");
}

function namedStorageHosts(domain: Element, withWebServers: boolean) {
  const sources = [...domain.getElementsByTagName("source")].filter(
    (source) => withWebServers || !isOnWebServer(source),
  );
  return sources.flatMap((source) =>
    children(source, "host").flatMap((host) => {
      const name = host.getAttribute("name") ?? "";
      return isName(name) ? [{ source, host, name }] : [];
    }),
  );
}
