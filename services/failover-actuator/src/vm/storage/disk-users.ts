import { type NodeId, QuorateError, runningDefinition } from "@quorate/contracts";
import { type DiskUser, type Hypervisor, imagePathsOf } from "@quorate/host";
import { resolveDefinition } from "@quorate/host/resources";
import { domainStateOf, type Inventory, type VmsLoop } from "@quorate/core-vm";
import type { Definitions } from "../inventory/definitions.ts";

export interface DiskUsersDeps {
  readonly hypervisor: Pick<Hypervisor, "isAbsent" | "inspect" | "definitions" | "live" | "resources">;
  readonly inventory: Pick<Inventory, "all">;
  readonly definitions: Pick<Definitions, "find">;
  readonly vmLoop: Pick<VmsLoop, "host">;
  readonly otherNodes: () => NodeId[];
}

/** Lists the domains of this host's libvirt, and every managed VM, since a stopped one may start anywhere. */
export async function diskUsers(deps: DiskUsersDeps): Promise<DiskUser[]> {
  const { inventory, definitions, vmLoop, otherNodes } = deps;
  const domains = await domainsOf(deps);
  const managed = inventory.all().flatMap(({ record }) => (record.wanted === "undefined" ? [] : record));
  const users = domains.filter(({ name }) => !managed.some(({ vm }) => vm === name));
  const imagesOf = async (digest: string) =>
    (await definitions.find(digest, otherNodes())).parsed?.disks.flatMap(({ images }) => images) ?? [];
  for (const record of managed) {
    const { vm: name, definition } = record;
    const [next, running] = [await imagesOf(definition), await imagesOf(runningDefinition(record))];
    const live = domains.find((domain) => domain.name === name && domain.isActive)?.paths ?? [];
    const isActive = domainStateOf(vmLoop.host, name) !== null;
    const paths = [...new Set([...[...next, ...running].map(({ source }) => source), ...live])];
    const unmarked = next.flatMap(({ source, storage }) => (storage === undefined ? source : []));
    users.push({ kind: "vm", name, isActive, paths });
    if (unmarked.length > 0) users.push({ kind: "local-vm", name, isActive, paths: unmarked });
  }
  return users;
}

async function domainsOf(deps: DiskUsersDeps): Promise<DiskUser[]> {
  return [...Map.groupBy(await domainTextsOf(deps), ({ name }) => name)].map(([name, versions]) => ({
    kind: "unmanaged-vm",
    name,
    isActive: versions.some(({ isActive }) => isActive),
    paths: [...new Set(versions.flatMap(({ xml }) => imagePathsOf(xml, name)))],
  }));
}

/** A disk that was attached to a running domain is only in its live XML, so such a domain may be listed twice. */
export async function domainTextsOf({
  hypervisor,
  vmLoop,
}: Pick<DiskUsersDeps, "hypervisor" | "vmLoop">): Promise<
  { name: string; isActive: boolean; xml: string }[]
> {
  const hasInstances = Object.values(vmLoop.host.vms).some(({ instance }) => instance !== null);
  if (!hasInstances && (await hypervisor.isAbsent())) return [];
  const active = (await hypervisor.inspect()).map(({ name }) => name);
  const all = [...(await hypervisor.definitions()), ...(await hypervisor.live(active))];
  return await Array.fromAsync(all, async ({ name, xml }) => {
    const resolved = await resolveDefinition(xml, name, hypervisor.resources).catch((error: unknown) => {
      if (error instanceof QuorateError && error.code === "DEFINITION_BROKEN") return xml;
      throw error;
    });
    return { name, isActive: active.includes(name), xml: resolved };
  });
}
