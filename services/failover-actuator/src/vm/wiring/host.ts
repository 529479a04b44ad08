import { type NodeId, SnapshotCatalogSchema } from "@quorate/contracts";
import type { VmsLoop, VmsSettings } from "@quorate/core-vm";
import { HostStorage, type Hypervisor, type StorageProbe, type VmGate } from "@quorate/host";
import type { DiskHolds, DiskPresence } from "@quorate/host/resources";
import { monotonicUs } from "@quorate/runtime";
import type { VmDrivers } from "../../drivers.ts";
import { ConfiguredWatchdog } from "../fencing/configured-watchdog.ts";
import { PowerDevices } from "../fencing/power-devices.ts";
import { hasAdoptedNetworkDisk } from "../gates/adopted-processes.ts";
import { GateRuleset } from "../gates/ruleset.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { Definitions } from "../inventory/definitions.ts";
import { isActive } from "../inventory/record-reconciler.ts";
import type { RecordStore } from "../inventory/record-store.ts";
import { Replicas } from "../inventory/replicas.ts";
import { Blockers } from "../migration/blockers.ts";
import { DiskMoves } from "../migration/disk-moves.ts";
import { FileCopies } from "../migration/file-copies.ts";
import { Migrations } from "../migration/migrations.ts";
import { Processors } from "../migration/processors.ts";
import { MigrationTunnels } from "../migration/tunnel.ts";
import { withDiskDoubts } from "../storage/with-disk-doubts.ts";
import { VmStorage } from "../storage/vm-storage.ts";
import type { Networks } from "../watchers/networks.ts";
import type { Basics, VmSubsystemOptions } from "./basics.ts";

/** What the loop's steps act on: libvirt, the packet filter, this host's files, the storages and the fencing devices. */
export interface HostParts {
  readonly hypervisor: Hypervisor;
  readonly holds: DiskHolds;
  readonly presence: DiskPresence;
  readonly gate: VmGate;
  readonly ruleset: GateRuleset;
  readonly store: RecordStore;
  readonly replicas: Replicas;
  readonly definitions: Definitions;
  readonly storageProbe: StorageProbe;
  readonly storageDrivers: ReturnType<VmDrivers["storage"]>;
  readonly storage: VmStorage;
  readonly watchdog: ConfiguredWatchdog;
  readonly devices: PowerDevices;
  readonly tunnels: MigrationTunnels;
  readonly processors: Processors;
  readonly blockers: Blockers;
  readonly migrations: Migrations;
  readonly diskMoves: DiskMoves;
}

interface Later {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster" | "inventory" | "toHost">;
  readonly records: Pick<ClusterRecords, "definition" | "catalogOf">;
  readonly networks: Pick<Networks, "migrationAddress">;
}

export function createHostParts(
  { context, bus, drivers, logger }: Pick<VmSubsystemOptions, "context" | "bus" | "drivers" | "logger">,
  { settings, gate, store }: { settings: VmsSettings; gate: VmGate; store: RecordStore },
  { config, otherNodes, logFailure, logReason }: Basics,
  later: () => Later,
): HostParts {
  const node = context.nodeId;
  const hypervisor = drivers.hypervisor(settings.machines);
  const ruleset: GateRuleset = new GateRuleset(
    gate,
    (vm) => isActive(later().vmLoop.host, vm),
    (): boolean => hasAdoptedNetworkDisk(later().vmLoop.host, definitions),
  );
  const replicas = new Replicas(bus, config, logFailure);
  const definitions = new Definitions(store, async (digest, holder) => {
    const recorded = holder === null ? await later().records.definition(digest) : null;
    return recorded ?? (await replicas.definition(digest, holder));
  });

  const storageProbe = drivers.storageProbe();
  const storageDrivers = drivers.storage({ node, clusterName: config().clusterName, probe: storageProbe });
  const storage = new VmStorage({
    host: new HostStorage(storageDrivers),
    definitions,
    ruleset,
    gate,
    otherNodes,
    logFailure,
    loop: () => later().vmLoop,
  });

  const watchdog = new ConfiguredWatchdog(
    () => config().watchdog,
    (wanted) => drivers.watchdog(wanted),
    { read: () => store.readArmedWatchdog(logger), write: (armed) => store.writeArmedWatchdog(armed) },
  );
  const devices = new PowerDevices({
    own: node,
    configured: () => config().powerDevices ?? [],
    driver: (device) => drivers.powerDevice(device),
    nowMs: () => monotonicUs() / 1000,
  });

  const [source, target] = [drivers.moveSource(), drivers.moveTarget()];
  const [presence, holds] = [drivers.diskPresence(), drivers.diskHolds(context.runDir)];
  const copies = new FileCopies({
    bus,
    source,
    target,
    holds,
    relayUser: context.users?.relay,
    host: () => later().vmLoop.host,
    changed: () => later().vmLoop.toHost({ kind: "changed" }),
    progressed: (vm, progress) => later().vmLoop.toHost({ kind: "migration", vm, progress }),
    logFailure,
  });
  const diskMoves = new DiskMoves({
    node,
    storage,
    copies,
    withDiskDoubts: (record) => {
      const { vmLoop, records } = later();
      return withDiskDoubts(
        { definitions, presence, records, otherNodes, inventory: vmLoop.inventory },
        record,
      );
    },
    managedHere: () =>
      Array.fromAsync(
        later()
          .vmLoop.inventory.all()
          .filter((each) => each.node === node && each.record.wanted !== "undefined"),
        async ({ record }) => ({
          name: record.vm,
          xml: (await definitions.find(record.definition, otherNodes())).xml,
        }),
      ),
    storedSnapshots: async (uuid) => {
      const { vmLoop, records } = later();
      const digest = vmLoop.host.config.followsTools === true ? records.catalogOf(uuid) : null;
      const text = digest === null ? null : await records.definition(digest);
      const entries = text === null ? [] : SnapshotCatalogSchema.parse(JSON.parse(text)).entries;
      return entries.flatMap(({ kind, name }) => (kind === "snapshot" ? name : []));
    },
    bus,
    source,
    target,
    hypervisor,
    definitions,
    host: () => later().vmLoop.host,
  });
  const tunnels = new MigrationTunnels(bus, context, {
    expects: (vm, from) => {
      const order = later().vmLoop.host.orders[vm]?.order;
      return order?.kind === "incoming" && order.from === from;
    },
    admitDisks: (vm, placement, to) => diskMoves.admit(vm, placement, to),
  });
  const reportOf = (other: NodeId) => later().vmLoop.cluster.reports[other];
  const processors = new Processors({
    hypervisor,
    definitions,
    reports: () => later().vmLoop.cluster.reports,
    logFailure: (error) => logFailure(error, "the processor's features are not known"),
  });
  const migrations = new Migrations({
    processors,
    hypervisor,
    definitions,
    tunnels,
    diskMoves,
    copies,
    logReason,
    runDir: context.runDir,
    storage,
    addressOf: (target) => later().networks.migrationAddress(target),
    reportOf,
    recordOf: (vm) => later().vmLoop.host.vms[vm]?.record ?? null,
    bandwidthMibPerS: () => config().machines?.migrationBandwidthMibPerS,
    isEncrypted: () => config().machines?.migrationEncryption !== "off",
    // A host that is being stopped has limited time, and would shut down the VMs that it has not migrated by then.
    numberToAwait: (vm) => (later().vmLoop.host.leaving === null ? ruleset.numberOf(vm) : undefined),
    progressed: (vm, progress) => later().vmLoop.toHost({ kind: "migration", vm, progress }),
  });

  return {
    hypervisor,
    presence,
    holds,
    gate,
    ruleset,
    store,
    replicas,
    definitions,
    storageProbe,
    storageDrivers,
    storage,
    watchdog,
    devices,
    tunnels,
    processors,
    blockers: new Blockers(hypervisor, (error) =>
      logFailure(error, "what blocks live migrations is not known"),
    ),
    migrations,
    diskMoves,
  };
}

export function applyStorageSettings(
  { ruleset, definitions }: Pick<HostParts, "ruleset" | "definitions">,
  { machines }: VmsSettings,
): void {
  ruleset.configure(machines.storage, machines.storageNetworks);
  definitions.configure(machines);
}

export function startHostParts({ storage, devices }: HostParts): void {
  storage.start();
  devices.start();
}

/** Comes last, because all other components use these. */
export async function closeHostParts({ watchdog, hypervisor, gate, storage }: HostParts): Promise<void> {
  watchdog.close();
  await Promise.allSettled([hypervisor.close(), gate.close(), storage.close()]);
}
