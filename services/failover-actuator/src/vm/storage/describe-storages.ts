import type { StorageCatalog, UsedStorage } from "@quorate/contracts";
import type { VmComponents } from "../components.ts";
import { groupByStorage, storageUsesOf, type VmUses } from "./storage-uses.ts";

/** Lists the storages of all hosts' VMs. It parses no definition, because this process renews the leases. */
export function storageCatalog(components: VmComponents): StorageCatalog {
  const { all, unreadVms } = usesOfVms(components);
  const silent = components.vmLoop.cluster.silentHosts();
  return {
    storages: groupByStorage(all, components.configuredStorages()),
    unreadVms,
    olderHosts: components.inventory.reports.flatMap(({ node, features, storageGone }) =>
      features !== undefined || silent.includes(node) ? [] : { node, gone: storageGone },
    ),
  };
}

/** Like the catalog's storages, but with only this host's VMs and local disks. */
export function storagesSeenHere(components: VmComponents): UsedStorage[] {
  const { node } = components.vmLoop.host.config;
  const { all } = usesOfVms(components);
  const own = new Set(all.flatMap((each) => (each.node === node ? each.vm : [])));
  return groupByStorage(all, components.configuredStorages())
    .filter((storage) => (storage.node ?? node) === node)
    .map((storage) => ({ ...storage, vms: storage.vms.filter((vm) => own.has(vm)) }));
}

function usesOfVms({ inventory, vmLoop, offers, definitions }: VmComponents) {
  const usesOf = (digest: string) => {
    const noted = offers.notesOf(digest)?.storages;
    const parsed = definitions.peek(digest)?.parsed;
    return noted ?? (parsed === undefined ? undefined : storageUsesOf(parsed, definitions.sharedMounts));
  };
  const all: VmUses[] = [];
  const unreadVms: string[] = [];
  for (const { node, record } of inventory.all(vmLoop.cluster.replica)) {
    const { vm, wanted, definition, started, released } = record;
    if (wanted === "undefined") continue;
    // A VM that was redefined while it runs keeps its old disks until it stops.
    const running = released === null ? started?.definition : undefined;
    const found = [...new Set([definition, running ?? definition])].map(usesOf);
    if (found.includes(undefined)) unreadVms.push(vm);
    all.push({ vm, node, uses: found.flatMap((uses) => uses ?? []) });
  }
  return { all, unreadVms };
}
