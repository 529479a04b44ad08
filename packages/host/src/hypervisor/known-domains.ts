/** The domains that libvirt knows, with their XML and settings. `Hypervisor` documents each operation. */
import type { CatalogEntry, ListedDomain } from "@quorate/contracts";
import { DOMAIN_LIST_COMMAND, parseDomainList } from "./domain-list.ts";
import type { DomainIdentity, KnownDomain, LiveVm } from "./hypervisor.ts";
import { domainXml, identityOf } from "./domain-xml.ts";
import { restoreDisks } from "../storage/kinds.ts";
import { queryActive } from "./state-query.ts";
import { isTestDomain } from "./test-domains.ts";
import { isAmbiguousName, linesOf, virshOfDomain } from "./virsh.ts";
import { VirshSession } from "./virsh-session.ts";
import type { LibvirtClient } from "./libvirt-client.ts";

export async function liveDomains(libvirt: LibvirtClient, names: readonly string[]): Promise<LiveVm[]> {
  const active = names.some(isAmbiguousName) ? await queryActive(libvirt.session) : [];
  const running = names.flatMap((name) =>
    isAmbiguousName(name) ? (active.find((each) => each.name === name)?.uuid ?? []) : name,
  );
  const found = await domainXml(libvirt.session, running);
  return found.flatMap((xml) => {
    const { name, uuid, isRunning } = identityOf(xml);
    return isRunning && !libvirt.claims.isNamesake({ name, uuid }) ? [{ name, xml: restoreDisks(xml) }] : [];
  });
}

export async function listDefinitions(libvirt: LibvirtClient): Promise<KnownDomain[]> {
  const domains = await listDomains(libvirt);
  // Passwords need a full connection. In a trial it must not outlast the command that has asked for them.
  const session = new VirshSession(libvirt.context, libvirt.options());
  const uuids = domains.map(({ uuid }) => uuid);
  const texts = await persistentXml(session, uuids).finally(() => void session.close());
  return domains.flatMap((domain) => {
    const xml = texts.get(domain.uuid);
    return xml === undefined ? [] : { ...domain, xml };
  });
}

export async function listDomains(libvirt: LibvirtClient): Promise<ListedDomain[]> {
  const all = parseDomainList(await libvirt.read([DOMAIN_LIST_COMMAND]));
  return all.filter(({ name, persistent }) => persistent || !isTestDomain(name));
}

export async function persistentXml(
  session: VirshSession,
  uuids: readonly string[],
): Promise<Map<string, string>> {
  const found = await domainXml(session, uuids, "--inactive --security-info");
  return new Map(found.map((xml) => [identityOf(xml).uuid, xml]));
}

export async function listSnapshots(
  libvirt: LibvirtClient,
  name: string,
  kind: CatalogEntry["kind"] = "snapshot",
): Promise<string[]> {
  const domain = (await queryActive(libvirt.session)).find((each) => each.name === name);
  if (domain === undefined) return [];
  const list = (uuid: string) => [`${kind}-list`, uuid, "--name"];
  return linesOf((await virshOfDomain(libvirt.context, libvirt.reading, domain.uuid, list)) ?? "");
}

export async function setAutostart(
  libvirt: LibvirtClient,
  { name, uuid }: DomainIdentity,
  isOn: boolean,
): Promise<void> {
  const domain = (await listDomains(libvirt)).find((each) => each.uuid === uuid.toLowerCase());
  if (domain?.name === name && domain.autostart !== isOn)
    await libvirt.virsh(["autostart", ...(isOn ? [] : ["--disable"]), uuid]);
}

export async function renamePersistent(libvirt: LibvirtClient, uuid: string, name: string): Promise<void> {
  const persistent = linesOf(await libvirt.read(["list", "--inactive", "--uuid", "--name"]));
  const [, old] = persistent.find((line) => line.startsWith(uuid.toLowerCase()))?.split(/\s+(.*)/, 2) ?? [];
  if (old !== undefined && old !== name) await libvirt.virsh(["domrename", uuid, "--new-name", name]);
}
