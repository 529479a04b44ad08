import type { StorageCatalog, UsedStorage, VmReport } from "@quorate/contracts";
import type { Inventory, VmsLoop } from "@quorate/core-vm";
import type { Definitions } from "../inventory/definitions.ts";
import type { OfferWatch } from "../offers/offer-watch.ts";
import { groupByStorage, storageUsesOf, type VmUses } from "./storage-uses.ts";

export interface StorageCatalogDeps {
  readonly inventory: Pick<Inventory, "all" | "reports">;
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster">;
  readonly offers: Pick<OfferWatch, "notesOf">;
  readonly definitions: Pick<Definitions, "peek" | "sharedMounts">;
  configuredStorages(): string[];
}

/** Lists the storages of all hosts' VMs. It parses no definition, because this process renews the leases. */
export function storageCatalog(deps: StorageCatalogDeps): StorageCatalog {
  const { all, unreadVms } = usesOfVms(deps);
  const silent = deps.vmLoop.cluster.silentHosts();
  return {
    storages: withLackOfSpace(
      groupByStorage(all, deps.configuredStorages()),
      deps.inventory.reports.filter(({ node }) => !silent.includes(node)),
    ),
    unreadVms,
    olderHosts: [],
  };
}

function withLackOfSpace(storages: readonly UsedStorage[], reports: readonly VmReport[]): UsedStorage[] {
  const full = reports.flatMap(({ copies }) =>
    copies.flatMap(({ vm, fullDisk }) => (fullDisk === undefined ? [] : { vm, ...fullDisk })),
  );
  const low = reports.flatMap(({ node, lowSpace = [] }) => lowSpace.map((each) => ({ node, ...each })));
  return storages.map((each) => {
    const fullDisks = full.filter(({ vm, storage }) => storage === each.name && each.vms.includes(vm));
    const lowSpace = low.filter(({ node, storage }) => storage === each.name && (each.node ?? node) === node);
    return { ...each, ...(fullDisks.length > 0 && { fullDisks }), ...(lowSpace.length > 0 && { lowSpace }) };
  });
}

/** Like the catalog's storages, but with only this host's VMs and local disks. */
export function storagesSeenHere(deps: StorageCatalogDeps): UsedStorage[] {
  const { node } = deps.vmLoop.host.config;
  const { all } = usesOfVms(deps);
  const own = new Set(all.flatMap((each) => (each.node === node ? each.vm : [])));
  return groupByStorage(all, deps.configuredStorages())
    .filter((storage) => (storage.node ?? node) === node)
    .map((storage) => ({ ...storage, vms: storage.vms.filter((vm) => own.has(vm)) }));
}

function usesOfVms({ inventory, vmLoop, offers, definitions }: StorageCatalogDeps) {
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
