import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { type Element, XMLSerializer } from "@xmldom/xmldom";
import { parseDomain } from "./definition.ts";
import { child, children, isOnWebServer } from "./disk-layers.ts";

const HOST_NAME = /<host\s[^>]*\bname\s*=\s*["']([^"']+)["']/g;

/**
 * The definition as it is kept: with the UUID that libvirt would make up, and its storages by address, as the gates know
 * them. What lacks nothing stays as it is, to the byte. A name that nobody knows is left to whoever reads it next.
 */
export async function completeDefinition(
  xml: string,
  fileName: string,
  uuidOf: (name: string) => Promise<string>,
): Promise<string> {
  const hasNames = [...xml.matchAll(HOST_NAME)].some(([, name = ""]) => isName(name));
  // The usual form needs no parser.
  if (/<uuid>\s*[^<\s]/.test(xml) && !hasNames) return xml;
  const domain = parseDomain(xml, fileName);
  const hasUuid = (child(domain, "uuid")?.textContent?.trim() ?? "") !== "";
  const hosts = namedStorageHosts(domain);
  if (hasUuid && hosts.length === 0) return xml;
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
  return new XMLSerializer().serializeToString(domain);
}

/** A network is no name. */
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
