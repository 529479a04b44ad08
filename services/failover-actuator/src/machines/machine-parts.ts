import {
  type ClusterConfig,
  hostsWithout,
  vmSubject,
  type NodeId,
  type PlacementName,
  QuorateError,
  type Reason,
  compiled,
  type VmFeature,
  VmReportSchema,
  VmAssignmentSchema,
} from "@quorate/contracts";
import { VmsLoop, type VmsSettings, type FailoverEvent } from "@quorate/core-failover";
import type { VmGate } from "@quorate/host";
import type { Bus, Logger, ServiceContext } from "@quorate/runtime";
import { BoottimeJumpDetector, monotonicUs } from "@quorate/runtime";
import type { VmDrivers } from "../drivers.ts";
import { reportForAllHosts } from "./blank-names.ts";
import { carryOutVmStep, type VmDeps } from "./carry-out.ts";
import { ClusterRecords } from "./cluster-records.ts";
import { ConfiguredWatchdog } from "./configured-watchdog.ts";
import { Definitions } from "./definitions.ts";
import { commandReason } from "./command-reason.ts";
import { DesiredUpkeep } from "./desired-upkeep.ts";
import { FirmwareSync } from "./firmware/firmware-sync.ts";
import { GateHolder } from "./gate-holder.ts";
import { Inventory } from "./inventory.ts";
import { RealVmsWorld } from "./machines-world.ts";
import { MoveTunnels } from "./move-tunnel.ts";
import { askOffer } from "./ask-offer.ts";
import { Networks } from "./networks.ts";
import { OfferWatch } from "./offer-watch.ts";
import { OwnPauses } from "./own-pauses.ts";
import { PortalWatch } from "./portal-watch.ts";
import { PowerDevices } from "./power-devices.ts";
import type { RecordStore } from "./record-store.ts";
import { isActive, RecordUpkeep } from "./record-upkeep.ts";
import { Replicas } from "./replicas.ts";
import { RunningWatch } from "./running-watch.ts";
import { ServedWatch } from "./served-watch.ts";
import { SettingsInForce } from "./settings.ts";
import { StorageWatcher } from "./storage-watcher.ts";
import { UpgradeWatch } from "./upgrade-watch.ts";
import { Migrations } from "./migrations.ts";

export interface VmRoomOptions {
  readonly context: ServiceContext;
  readonly bus: Bus;
  readonly drivers: VmDrivers;
  readonly logger: Logger;
  reportChanged(): void;
  /** Publishes an event, which is also logged and stored in the journal. */
  publishEvent(event: FailoverEvent): void;
  /** Replaces the kernel's clocks in tests. */
  kernelPauseUs?(): number;
}

interface VmStart {
  readonly settings: VmsSettings;
  readonly gate: VmGate;
  readonly store: RecordStore;
  readonly incarnation: number;
  readonly firmwareUnsavedUntil: PlacementName;
}

/** The components that manage VMs on one node. */
export type VmParts = ReturnType<typeof assembleParts>;

/** Creates and connects the components, but does not start them. `config` returns the newest configuration. */
export function assembleParts(
  options: VmRoomOptions,
  config: () => ClusterConfig,
  { settings, gate, store, incarnation, firmwareUnsavedUntil }: VmStart,
) {
  const { context, bus, drivers, logger } = options;
  const { nodeId } = context;
  /** Every other node of the node list. */
  const otherNodes = (): NodeId[] => config().nodes.flatMap(({ id }) => (id === nodeId ? [] : [id]));
  const tell = (reason: Reason): void => {
    logger.info({ code: reason.code, ...reason.facts }, reason.message);
    context.decisions?.record({ reason });
  };
  const complain = (error: unknown, what: string): void => {
    if (error instanceof QuorateError)
      logger.warn({ code: error.code, hint: error.hint }, `${what}: ${error.message}`);
    else logger.error({ error: String(error) }, what);
  };

  const hypervisor = drivers.hypervisor(settings.machines);
  const holder = new GateHolder(gate, (vm): boolean => isActive(machines.host, vm));
  const replicas = new Replicas(bus, config, complain);
  const definitions = new Definitions(
    store,
    async (digest, node): Promise<string | null> => {
      const recorded = node === null ? await records.definition(digest) : null;
      return recorded ?? (await replicas.definition(digest, node));
    },
    (): boolean => heardHostsHave("confinement"),
  );
  const watchdog = new ConfiguredWatchdog(
    () => config().watchdog,
    (wanted) => drivers.watchdog(wanted),
    {
      read: () => store.readArmedWatchdog(logger),
      write: (armed) => store.writeArmedWatchdog(armed),
    },
  );
  const devices = new PowerDevices({
    own: nodeId,
    configured: () => config().powerDevices ?? [],
    driver: (device) => drivers.powerDevice(device),
    nowMs: () => monotonicUs() / 1000,
  });
  const tunnels = new MoveTunnels(bus, context.runDir, (vm, from) => {
    const order = machines.host.orders[vm]?.order;
    return order?.kind === "incoming" && order.from === from;
  });
  const migrations: Migrations = new Migrations({
    ...{ bus, hypervisor, definitions, tunnels },
    targetOf: (node) => networks.migrationTarget(node),
    reportOf: (node) => machines.relocator.reports[node],
    bandwidthMibPerS: () => config().machines?.migrationBandwidthMibPerS,
    progressed: (vm, progress) => machines.toHost({ kind: "migration", vm, progress }),
  });

  const heardHostsHave = (feature: VmFeature): boolean => {
    const { reports } = machines.relocator;
    return (
      hostsWithout(
        feature,
        otherNodes().filter((node) => node in reports),
        reports,
      ).length === 0
    );
  };

  const doors: VmDeps = {
    ...{ hypervisor, gate, holder, store, definitions, watchdog },
    pauses: new OwnPauses(context.runDir),
    migrations,
    firmware: () => firmware,
    likelyHolders: otherNodes,
    recordOf: (vm) => inventory.recordOf(vm),
    mayHaveVms: () =>
      lost ||
      Object.values(machines.host.vms).some(({ copy, record }) => copy !== null || record?.released === null),
    allCopyBootFiles: () => heardHostsHave("boot-file-copies"),
    complain,
    unexpected: (step, error) => {
      const stack = error instanceof Error ? error.stack : String(error);
      logger.error({ step: step.kind, stack }, "a step failed in a way that nobody expected");
    },
  };
  const upgrade = new UpgradeWatch();
  const boottime = new BoottimeJumpDetector();
  const { inventory: stored, lost } = store.readRecords(logger);
  const { clusterName } = config();
  const world = new RealVmsWorld(nodeId, {
    suspendedUs: () => options.kernelPauseUs?.() ?? boottime.check(),
    carryOut: (step) => carryOutVmStep(step, doors),
    publishReport: (whole) => {
      const report = reportForAllHosts(whole, machines.relocator, inventory);
      // `sequence` must stay the last key, so that receivers can recognise a repeated report and parse it only once.
      const said = {
        ...migrations.reported(report),
        ...(lost ? { recordsLost: true } : {}),
        ...portals.reported,
        ...upgrade.reported(machines.relocator),
        offer: offers.own.offer.digest,
        firmware: firmware.revision,
        ...report,
      };
      bus.publish(vmSubject(clusterName, nodeId, "report"), compiled(VmReportSchema), said);
    },
    publishStatement: (statement) =>
      void bus.publish(
        vmSubject(clusterName, statement.to, "statement"),
        compiled(VmAssignmentSchema),
        statement,
      ),
    loadReplica: () => replicas.records(),
    switchOff: (device, isWanted) => devices.switchOff(device, isWanted),
    logReason: tell,
    reportChanged: () => options.reportChanged(),
  });

  /** A watchdog that cannot be armed is reported as absent, so that no VM that needs one is placed here. */
  const withWatchdog = (next: VmsSettings): VmsSettings =>
    watchdog.problem() === null ? next : { ...next, watchdog: null };
  const holdConfigured = ({ machines: { storage, storageNetworks, sharedMounts } }: VmsSettings) => {
    holder.configure(storage, storageNetworks);
    definitions.configure(sharedMounts, storageNetworks);
  };

  // CLOCK_MONOTONIC starts at boot, so the boot time is 0.
  const start = { settings: withWatchdog(settings), inventory: stored, incarnation, bootedAtUs: 0 };
  const machines = new VmsLoop(start, world.doors);
  const inventory = new Inventory(machines);
  const records: ClusterRecords = new ClusterRecords({
    ...{ bus, machines, complain },
    changed: (news) => {
      for (const each of news) if (each.node === nodeId) tell(commandReason(each));
      desired.review();
    },
  });
  const desired = new DesiredUpkeep({
    ...{ machines, inventory, records, definitions, holder, hypervisor, otherNodes, complain },
  });
  const firmware: FirmwareSync = new FirmwareSync({
    ...{ bus, machines, config, stateDir: context.stateDir, unsavedUntil: firmwareUnsavedUntil },
    disk: drivers.firmwareDisk(),
    definitions: () => offers.firmware,
    complain: (error) => complain(error, "UEFI variables or TPM state could not be saved"),
  });
  const offers: OfferWatch = new OfferWatch({
    ...{ machines, inventory, definitions, firmware, resources: hypervisor.resources },
    definition: async (digest, keeper) =>
      definitions.peek(digest)?.xml ??
      (await store.readDefinition(digest)) ??
      (await records.definition(digest)) ??
      (await replicas.definition(digest, null)) ??
      (await replicas.definition(digest, keeper)),
    ask: (node, xml) => askOffer(bus, node, xml),
    complain: (error) => complain(error, "what the hosts have for VMs is not known"),
  });
  const networks = new Networks({
    bridgeOf: (network, node) => offers.bridgeOf(network, node),
    ...{ machines, definitions, config },
    watch: (devices) => bus.publishLocal("bridges", { stampUs: monotonicUs(), devices: [...devices] }),
  });
  const upkeep = new RecordUpkeep({ machines, definitions, holder, likelyHolders: otherNodes, complain });
  const running = new RunningWatch({
    ...{ hypervisor, definitions, holder, likelyHolders: otherNodes, tell },
    host: () => machines.host,
    found: (found) => machines.toHost({ kind: "runs", running: found }),
    complain: (error) => complain(error, "what runs here could not be compared with its records"),
  });
  const portals: PortalWatch = new PortalWatch({
    ...{ machines, inventory, definitions, gate },
    complain: (error) => complain(error, "the iSCSI portals of the VMs here are not known"),
  });
  const served = new ServedWatch({
    machines,
    gate,
    complain: (error) => complain(error, "whether a storage serves its VMs is not known"),
  });
  const storages = new StorageWatcher({
    node: nodeId,
    probe: drivers.storageProbe(),
    names: () => storageNames(config(), inventory),
    nowUs: monotonicUs,
    goneChanged: (gone) => {
      machines.toHost({ kind: "storage", gone });
      served.follow(gone);
    },
    tell: (reasons) => {
      for (const reason of reasons) {
        if (reason.code === "STORAGE_GONE")
          options.publishEvent({ name: "problem_found", old: null, new: reason.code, reason });
        else if (reason.code === "STORAGE_BACK")
          options.publishEvent({ name: "problem_gone", old: "STORAGE_GONE", new: null, reason });
        else tell(reason);
      }
    },
  });
  const inForce = new SettingsInForce(nodeId, (next) => {
    holdConfigured(next);
    machines.configure(withWatchdog(next));
    upkeep.review();
  });
  holdConfigured(settings);

  return {
    ...{ records, desired, tell },
    ...{ machines, world, inventory, replicas, definitions, hypervisor, gate, holder, networks, upkeep },
    ...{
      offers,
      firmware,
      running,
      served,
      portals,
      storages,
      devices,
      watchdog,
      tunnels,
      inForce,
      otherNodes,
      complain,
    },
  };
}

/** The storages of all VMs in the cluster, because a host must know what it can reach before it is given a VM. */
function storageNames({ machines }: ClusterConfig, inventory: Inventory): string[] {
  const configured = machines?.storage ?? [];
  const needed = inventory
    .all()
    .flatMap(({ record }) => (record.wanted === "undefined" ? [] : record.storages));
  return [...new Set([...configured.map(({ address, port }) => `${address}:${port}`), ...needed])];
}
