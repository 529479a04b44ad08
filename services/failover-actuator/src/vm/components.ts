import {
  type ClusterConfig,
  type FeatureInUse,
  hostsWithout,
  type ReceivedReason,
  type NodeId,
  type PlacementName,
  QuorateError,
  type VmFeature,
  type VmReport,
} from "@quorate/contracts";
import { type Inventory, VmsLoop, type VmsSettings } from "@quorate/core-vm";
import type { FailoverEvent } from "@quorate/core-failover";
import { HostStorage, type VmGate } from "@quorate/host";
import {
  type Bus,
  type Logger,
  type ServiceContext,
  BoottimeJumpDetector,
  monotonicUs,
} from "@quorate/runtime";
import type { VmDrivers } from "../drivers.ts";
import { reportForAllHosts } from "./compat/blank-names.ts";
import { executeVmStep, type VmDeps } from "./executor.ts";
import { ClusterRecords } from "./inventory/cluster-records.ts";
import { ConfiguredWatchdog } from "./fencing/configured-watchdog.ts";
import { Definitions } from "./inventory/definitions.ts";
import { commandReason } from "./inventory/command-reason.ts";
import { DesiredStateReconciler } from "./inventory/desired-state-reconciler.ts";
import { FirmwareSync } from "./firmware/firmware-sync.ts";
import { GateRuleset } from "./gates/ruleset.ts";
import { GuardWatch } from "./outside/guard-watch.ts";
import { LeftoverWatch } from "./outside/leftover-watch.ts";
import { publishVmMessage } from "./messages.ts";
import { VmLoopShell } from "./loop-shell.ts";
import { MigrationTunnels } from "./migration/tunnel.ts";
import { askOffer } from "./offers/request-offer.ts";
import { Networks } from "./watchers/networks.ts";
import { OfferWatch } from "./offers/offer-watch.ts";
import { OwnPauses } from "./pause-markers.ts";
import { PortalWatch } from "./watchers/portal-watch.ts";
import { PowerDevices } from "./fencing/power-devices.ts";
import type { RecordStore } from "./inventory/record-store.ts";
import { isActive, RecordReconciler } from "./inventory/record-reconciler.ts";
import { Replicas } from "./inventory/replicas.ts";
import { ReplicatedDisks } from "./replication/replicated-disks.ts";
import { RunningWatch } from "./watchers/running-watch.ts";
import { DefinitionImages } from "./watchers/definition-images.ts";
import { UnmanagedWatch } from "./watchers/unmanaged-watch.ts";
import { ServedWatch } from "./watchers/served-watch.ts";
import { SettingsWatch } from "./settings.ts";
import { StorageWatcher } from "./watchers/storage-watcher.ts";
import { storageKindsInUse, VmStorage } from "./storage/vm-storage.ts";
import { StoredResults } from "./verification/stored-results.ts";
import { UpgradeWatch } from "./compat/upgrade-watch.ts";
import { Migrations } from "./migration/migrations.ts";

export interface VmSubsystemOptions {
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
  readonly verifyingSince: number;
}

/** The components that manage VMs on one node. */
export type VmComponents = ReturnType<typeof createComponents>;

/** Creates and connects the components, but does not start them. `config` returns the newest configuration. */
export function createComponents(
  options: VmSubsystemOptions,
  config: () => ClusterConfig,
  { settings, gate, store, incarnation, firmwareUnsavedUntil, verifyingSince }: VmStart,
) {
  const { context, bus, drivers, logger } = options;
  const { nodeId } = context;
  /** Every other node of the node list. */
  const otherNodes = (): NodeId[] => config().nodes.flatMap(({ id }) => (id === nodeId ? [] : [id]));
  const logReason = (reason: ReceivedReason): void => {
    // A change of state repeats the decision that caused it, and would double the system log.
    const level = reason.code === "VM_STATE_CHANGED" ? "debug" : "info";
    // The VM core takes the pause of a switch to replicated disks for somebody else's.
    if (reason.code === "VM_PAUSED" && replicated.switchOf(String(reason.facts?.["vm"])) !== null) return;
    logger[level]({ code: reason.code, ...reason.facts }, reason.message);
    context.decisions?.record({ reason });
  };
  const logFailure = (error: unknown, what: string): void => {
    if (error instanceof QuorateError)
      logger.warn({ code: error.code, hint: error.hint }, `${what}: ${error.message}`);
    else logger.error({ error: String(error) }, what);
  };

  const hypervisor = drivers.hypervisor(settings.machines);
  const ruleset = new GateRuleset(gate, (vm): boolean => isActive(vmLoop.host, vm));
  const replicas = new Replicas(bus, config, logFailure);
  const definitions = new Definitions(
    store,
    async (digest, node): Promise<string | null> => {
      const recorded = node === null ? await records.definition(digest) : null;
      return recorded ?? (await replicas.definition(digest, node));
    },
    (): boolean => heardHostsHave("confinement"),
  );
  const { clusterName } = config();
  const probe = drivers.storageProbe();
  const storageDrivers = drivers.storage({ node: nodeId, clusterName, probe });
  const storage = new VmStorage({
    host: new HostStorage(storageDrivers),
    ...{ definitions, ruleset, otherNodes, logFailure },
    loop: (): VmsLoop => vmLoop,
    kindsInUse: (): FeatureInUse[] => storageKindsInUse(inventory, definitions),
  });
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
  const tunnels = new MigrationTunnels(bus, context.runDir, (vm, from) => {
    const order = vmLoop.host.orders[vm]?.order;
    return order?.kind === "incoming" && order.from === from;
  });
  const migrations: Migrations = new Migrations({
    ...{ bus, hypervisor, definitions, tunnels },
    targetOf: (node) => networks.migrationTarget(node),
    reportOf: (node) => vmLoop.cluster.reports[node],
    recordOf: (vm) => vmLoop.host.vms[vm]?.record ?? null,
    bandwidthMibPerS: () => config().machines?.migrationBandwidthMibPerS,
    progressed: (vm, progress) => vmLoop.toHost({ kind: "migration", vm, progress }),
  });

  const heardHostsHave = (feature: VmFeature): boolean => {
    const { reports } = vmLoop.cluster;
    return (
      hostsWithout(
        feature,
        otherNodes().filter((node) => node in reports),
        reports,
      ).length === 0
    );
  };

  const deps: VmDeps = {
    ...{ hypervisor, gate, ruleset, store, definitions, watchdog, storage },
    pauses: new OwnPauses(context.runDir),
    migrations,
    firmware: () => firmware,
    guard: () => guard,
    diskSwitchOf: (vm) => replicated.switchOf(vm),
    likelyHolders: otherNodes,
    recordOf: (vm) => inventory.recordOf(vm),
    inspected: (names) => unmanaged.onInspected(names),
    mayHaveVms: () =>
      lost ||
      Object.values(vmLoop.host.vms).some(
        ({ instance, record }) => instance !== null || record?.released === null,
      ),
    allCopyBootFiles: () => heardHostsHave("boot-file-copies"),
    logFailure,
    unexpected: (step, error) => {
      const stack = error instanceof Error ? error.stack : String(error);
      logger.error({ step: step.kind, stack }, "an operation failed unexpectedly");
    },
  };
  const upgrade = new UpgradeWatch();
  const boottime = new BoottimeJumpDetector();
  const { inventory: stored, lost } = store.readRecords(logger);
  const shell = new VmLoopShell(nodeId, {
    suspendedUs: () => options.kernelPauseUs?.() ?? boottime.check(),
    executeStep: async (step) => {
      const outcome = await executeVmStep(step, deps);
      if (step.kind === "start-copy") offers.starts.onStart(outcome.kind !== "failed");
      return outcome;
    },
    completeReport: (whole): VmReport => {
      const report = reportForAllHosts(whole, vmLoop.cluster, inventory);
      // `sequence` must stay the last key, so that receivers can recognise a repeated report and parse it only once.
      return {
        ...migrations.reported(report),
        ...(lost ? { recordsLost: true } : {}),
        ...portals.reported,
        ...leftovers.reported,
        ...storage.reported(report),
        ...replicated.reported(),
        ...upgrade.reported(vmLoop.cluster),
        offer: offers.own.offer.digest,
        firmware: firmware.revision,
        ...report,
      };
    },
    publish: (message) => publishVmMessage(bus, message),
    masterFailed: (error) => {
      const stack = error instanceof Error ? error.stack : String(error);
      logger.error({ code: "VM_MASTER_FAILED", stack }, "the cluster's VMs could not be processed");
    },
    loadReplica: () => replicas.records(),
    switchOff: (device, isWanted) => devices.switchOff(device, isWanted),
    logReason,
    reportChanged: () => options.reportChanged(),
  });

  /** A watchdog that cannot be armed is reported as absent, so that no VM that needs one is placed here. */
  const withWatchdog = (next: VmsSettings): VmsSettings =>
    watchdog.problem() === null ? next : { ...next, watchdog: null };
  const applyStorageSettings = ({ machines }: VmsSettings) => {
    ruleset.configure(machines.storage, machines.storageNetworks);
    definitions.configure(machines);
  };

  // CLOCK_MONOTONIC starts at boot, so the boot time is 0.
  const start = { settings: withWatchdog(settings), inventory: stored, incarnation, bootedAtUs: 0 };
  const vmLoop = new VmsLoop(start, shell.deps);
  const { inventory } = vmLoop;
  const records: ClusterRecords = new ClusterRecords({
    ...{ bus, vmLoop, logFailure },
    changed: (news) => {
      for (const each of news) if (each.node === nodeId) logReason(commandReason(each));
      desiredReconciler.review();
      replicated.copies.followRecords();
      guard.review();
    },
  });
  const replicated: ReplicatedDisks = new ReplicatedDisks({
    ...{ node: nodeId, vmLoop, records, definitions, ruleset, config, logReason, logFailure },
    hypervisor: settings.machines.hypervisor,
    results: new StoredResults(context.stateDir, verifyingSince),
    drbd: (onChange) => drivers.drbd(context.stateDir, onChange),
  });
  storageDrivers.set("replicated", replicated.driver);
  const desiredReconciler = new DesiredStateReconciler({
    vmLoop,
    records,
    definitions,
    ruleset,
    hypervisor,
    otherNodes,
    logFailure,
  });
  const firmware: FirmwareSync = new FirmwareSync({
    ...{ bus, vmLoop, config, stateDir: context.stateDir, unsavedUntil: firmwareUnsavedUntil },
    disk: drivers.firmwareDisk(),
    definitions: () => offers.firmware,
    logFailure: (error) => logFailure(error, "UEFI variables or TPM state could not be saved"),
  });
  const definition = async (digest: string, recordHolder: NodeId): Promise<string | null> =>
    definitions.peek(digest)?.xml ??
    (await store.readDefinition(digest)) ??
    (await records.definition(digest)) ??
    (await replicas.definition(digest, null)) ??
    (await replicas.definition(digest, recordHolder));
  const guard: GuardWatch = new GuardWatch({
    ...{ guard: drivers.startGuard(), vmLoop, inventory, records, definitions, definition, config },
    logFailure: (error) => logFailure(error, "the start guard is not up to date"),
  });
  const offers: OfferWatch = new OfferWatch({
    ...{ vmLoop, inventory, definitions, firmware, resources: hypervisor.resources },
    runDir: context.runDir,
    definition,
    ask: (node, xml) => askOffer(bus, node, xml),
    logFailure: (error) => logFailure(error, "the hosts' offers are not known"),
  });
  const leftovers: LeftoverWatch = new LeftoverWatch({
    ...{ hypervisor, inventory, definitions, definition },
    vms: () => guard.vms,
    refused: (refusals) => offers.own.setRefusals("leftovers", refusals),
    logFailure: (error) => logFailure(error, "libvirt's own definitions are not known"),
  });
  const networks = new Networks({
    bridgeOf: (network, node) => offers.bridgeOf(network, node),
    ...{ vmLoop, definitions, config },
    watch: (devices) => bus.publishLocal("bridges", { stampUs: monotonicUs(), devices: [...devices] }),
  });
  const recordReconciler = new RecordReconciler({
    vmLoop,
    definitions,
    ruleset,
    likelyHolders: otherNodes,
    logFailure,
  });
  const running = new RunningWatch({
    ...{ hypervisor, definitions, ruleset, storage, likelyHolders: otherNodes, logReason },
    host: () => vmLoop.host,
    isSwitching: (vm) => replicated.switchOf(vm) !== null,
    found: (found) => vmLoop.toHost({ kind: "runs", running: found }),
    logFailure: (error) => logFailure(error, "what runs here could not be compared with its records"),
  });
  const unmanaged: UnmanagedWatch = new UnmanagedWatch({
    ...{ vmLoop, hypervisor, definitions, storage },
    logFailure: (error) => logFailure(error, "the disks of an unmanaged VM are not known"),
  });
  const images = new DefinitionImages({
    ...{ vmLoop, inventory, definitions },
    logFailure: (error) => logFailure(error, "the disks of the VMs' definitions are not known"),
  });
  const portals: PortalWatch = new PortalWatch({
    ...{ vmLoop, inventory, definitions, gate },
    refreshRuleset: () =>
      ruleset
        .refresh()
        .catch((error: unknown) => logFailure(error, "the packet filter for VMs is not up to date")),
    logFailure: (error) => logFailure(error, "the iSCSI portals of the VMs here are not known"),
  });
  const served = new ServedWatch({
    ...{ vmLoop, gate, ruleset, kinds: storage.host },
    logFailure: (error) => logFailure(error, "whether a storage serves its VMs is not known"),
  });
  const configuredStorages = (): string[] =>
    (config().machines?.storage ?? []).map(({ address, port }) => `${address}:${port}`);
  const storages = new StorageWatcher({
    node: nodeId,
    probe,
    kinds: storage.host,
    names: () => storageNames(configuredStorages(), inventory),
    nowUs: monotonicUs,
    goneChanged: (gone) => {
      vmLoop.toHost({ kind: "storage", gone });
      served.follow(gone);
    },
    onReasons: (reasons) => {
      for (const reason of reasons) {
        if (reason.code === "STORAGE_GONE")
          options.publishEvent({ name: "problem_found", old: null, new: reason.code, reason });
        else if (reason.code === "STORAGE_BACK")
          options.publishEvent({ name: "problem_gone", old: "STORAGE_GONE", new: null, reason });
        else logReason(reason);
      }
    },
  });
  const settingsWatch = new SettingsWatch(nodeId, (next) => {
    applyStorageSettings(next);
    vmLoop.configure(withWatchdog(next));
    recordReconciler.review();
  });
  applyStorageSettings(settings);

  return {
    ...{ records, desiredReconciler, logReason, storage, replicated, config },
    publishEvent: options.publishEvent,
    ...{
      vmLoop,
      shell,
      inventory,
      replicas,
      definitions,
      hypervisor,
      gate,
      ruleset,
      networks,
      recordReconciler,
    },
    ...{
      offers,
      guard,
      leftovers,
      firmware,
      running,
      unmanaged,
      images,
      served,
      portals,
      storages,
      configuredStorages,
      devices,
      watchdog,
      tunnels,
      settingsWatch,
      otherNodes,
      logFailure,
    },
  };
}

/** The storages of all VMs in the cluster, because a host must know what it can reach before it is given a VM. */
function storageNames(configured: readonly string[], inventory: Inventory): string[] {
  const needed = inventory
    .all()
    .flatMap(({ record }) => (record.wanted === "undefined" ? [] : record.storages));
  return [...new Set([...configured, ...needed])];
}
