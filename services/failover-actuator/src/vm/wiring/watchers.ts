import type { ReceivedReason } from "@quorate/contracts";
import type { Inventory, VmsLoop } from "@quorate/core-vm";
import { monotonicUs } from "@quorate/runtime";
import { InstanceUpkeep } from "../gates/instance-upkeep.ts";
import { MemoryWatch } from "../watchers/memory-watch.ts";
import { Networks } from "../watchers/networks.ts";
import { PortalWatch } from "../watchers/portal-watch.ts";
import { ServedWatch } from "../watchers/served-watch.ts";
import { SpaceWatch } from "../watchers/space-watch.ts";
import { StorageWatcher } from "../watchers/storage-watcher.ts";
import type { Basics, VmSubsystemOptions } from "./basics.ts";
import type { HostParts } from "./host.ts";
import type { PlacementChecks } from "./placement-checks.ts";
import type { ReplicationParts } from "./replication.ts";

/** What observes this host's instances, networks and storages, and passes its findings to the loop. */
export interface Watchers {
  readonly networks: Networks;
  readonly upkeep: InstanceUpkeep;
  readonly portals: PortalWatch;
  readonly served: ServedWatch;
  readonly space: SpaceWatch;
  readonly memory: MemoryWatch;
  readonly storages: StorageWatcher;
  readonly configuredStorages: () => string[];
}

export function createWatchers(
  options: Pick<VmSubsystemOptions, "context" | "bus" | "drivers" | "publishEvent">,
  { config, logReason, logFailure }: Basics,
  host: Pick<HostParts, "hypervisor" | "gate" | "ruleset" | "definitions" | "storage" | "storageProbe">,
  vmLoop: VmsLoop,
  { offers, replicated }: Pick<PlacementChecks & ReplicationParts, "offers" | "replicated">,
  gatingChanged: () => void,
): Watchers {
  const { hypervisor, gate, ruleset, definitions, storage } = host;
  const { inventory } = vmLoop;
  const networks = new Networks({
    vmLoop,
    definitions,
    config,
    bridgeOf: (network, node) => offers.bridgeOf(network, node),
    watch: (devices) =>
      options.bus.publishLocal("bridges", { stampUs: monotonicUs(), devices: [...devices] }),
    withdraw: () => options.bus.publishLocal("withdraw", { stampUs: monotonicUs() }),
    carrier: options.drivers.carrier,
    logFailure: (error) => logFailure(error, "the carrier of the VMs' bridges is not known"),
  });
  const upkeep = new InstanceUpkeep({
    hypervisor,
    ruleset,
    storage,
    logReason,
    gatingChanged,
    host: () => vmLoop.host,
    logFailure: (error) => logFailure(error, "the ports of the running VMs could not be checked"),
  });
  const portals = new PortalWatch({
    vmLoop,
    inventory,
    definitions,
    gate,
    refreshRuleset: () =>
      ruleset
        .refresh()
        .catch((error: unknown) => logFailure(error, "the packet filter for VMs is not up to date")),
    logFailure: (error) => logFailure(error, "the iSCSI portals of the VMs here are not known"),
  });
  const served = new ServedWatch({
    vmLoop,
    gate,
    ruleset,
    kinds: storage.host,
    logFailure: (error) => logFailure(error, "whether a storage serves its VMs is not known"),
  });
  const space = new SpaceWatch({
    vmLoop,
    definitions,
    resources: hypervisor.resources,
    replications: () => replicated.active,
    logFailure: (error) => logFailure(error, "the free space for the VMs' disks is not known"),
  });
  const memory = new MemoryWatch({
    vmLoop,
    resources: hypervisor.resources,
    logFailure: (error) => logFailure(error, "the memory that this host uses itself is not known"),
  });

  const configuredStorages = (): string[] =>
    (config().machines?.storage ?? []).map(({ address, port }) => `${address}:${port}`);
  const announce = (reason: ReceivedReason): void => {
    if (reason.code === "STORAGE_GONE")
      options.publishEvent({ name: "problem_found", old: null, new: reason.code, reason });
    else if (reason.code === "STORAGE_BACK")
      options.publishEvent({ name: "problem_gone", old: "STORAGE_GONE", new: null, reason });
    else logReason(reason);
  };
  const storages = new StorageWatcher({
    node: options.context.nodeId,
    probe: host.storageProbe,
    kinds: storage.host,
    names: () => storageNames(configuredStorages(), inventory),
    nowUs: monotonicUs,
    goneChanged: (gone) => {
      vmLoop.toHost({ kind: "storage", gone });
      served.follow(gone);
    },
    onReasons: (reasons) => reasons.forEach(announce),
  });
  return { networks, upkeep, portals, served, space, memory, storages, configuredStorages };
}

export function startWatchers({ storages, upkeep, portals, space, memory }: Watchers): void {
  space.start();
  memory.start();
  storages.start();
  upkeep.poll();
  portals.start();
}

/** Stops the watchers that need not be waited for. */
export function stopWatchers({ networks, served, portals, space, memory }: Watchers): void {
  space.close();
  memory.close();
  networks.close();
  served.close();
  portals.close();
}

/** Stops the others, and waits for them. */
export async function closeWatchers({ storages, upkeep }: Watchers): Promise<void> {
  await Promise.all([storages.close(), upkeep.close()]);
}

/** The storages of all VMs in the cluster, because a host must know what it can reach before it is given a VM. */
function storageNames(configured: readonly string[], inventory: Inventory): string[] {
  const names = new Set(configured);
  for (const { record } of inventory.all())
    if (record.wanted !== "undefined") for (const name of record.storages) names.add(name);
  return [...names];
}
