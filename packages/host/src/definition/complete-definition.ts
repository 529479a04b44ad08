import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import type { Element } from "@xmldom/xmldom";
import { domainText, parseDomain } from "./parse-domain.ts";
import { child, children, isOnWebServer } from "./disk-layers.ts";
import { withoutErrorDefaults } from "./error-defaults.ts";

/**
 * Returns the definition as it is stored: with a UUID, and with storage hosts given by address, as the gates need them.
 * A complete definition is returned byte for byte. A host name that does not resolve is left for `readDefinition` to
 * reject.
 */
export async function completeDefinition(
  given: string,
  fileName: string,
  uuidOf: (name: string) => Promise<string>,
): Promise<string> {
  // It may be the XML of a running VM.
  const xml = withoutErrorDefaults(given);
  const domain = parseDomain(xml, fileName);
  return (await completeDomain(domain, uuidOf)) ? domainText(domain) : xml;
}

/** Like `completeDefinition`, in place. Returns false if the domain was complete. */
export async function completeDomain(
  domain: Element,
  uuidOf: (name: string) => Promise<string>,
): Promise<boolean> {
  const hasUuid = (child(domain, "uuid")?.textContent?.trim() ?? "") !== "";
  const hosts = namedStorageHosts(domain);
  if (hasUuid && hosts.length === 0) return false;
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

/** Whether `host` is a DNS name, rather than an IP address or a subnet. */
function isName(host: string): boolean {
  return host !== "" && isIP(host) === 0 && !host.includes("/");
}

function namedStorageHosts(domain: Element) {
  const sources = [...domain.getElementsByTagName("source")].filter((source) => !isOnWebServer(source));
  return sources.flatMap((source) =>
    children(source, "host").flatMap((host) => {
      const name = host.getAttribute("name") ?? "";
      return isName(name) ? [{ source, host, name }] : [];
    }),
  );
}
