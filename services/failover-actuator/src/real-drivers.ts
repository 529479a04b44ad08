import { join } from "node:path";
import { assertNever, type ClusterConfig, hasRoutes } from "@quorate/contracts";
import {
  createBridgeFilter,
  createCommandService,
  createFenceAgent,
  createIpTool,
  createReadinessProbe,
  createRealAddress,
  createRealAnnouncer,
  createRealCarrier,
  createRealDrbd,
  createRealGate,
  createRealHypervisor,
  createRealLinkMonitor,
  createRealLockFile,
  createRealRouting,
  createRealVmGate,
  createRealStorageProbe,
  createRealWatchdog,
  createStorageDrivers,
  createUnitService,
  type HostContext,
  NO_ROUTING_CHANGES,
  type VmGate,
  type ManagedService,
} from "@quorate/host";
import {
  createDaemonTest,
  MoveSource,
  MoveTarget,
  DiskHolds,
  DiskPresence,
  FirmwareDisk,
  GateMonitor,
  PersistentDomains,
  QemuImgWrapper,
  StartGuard,
} from "@quorate/host/resources";
import { monotonicUs } from "@quorate/runtime";
import type { Drivers } from "./drivers.ts";
import { ExtensionThread } from "./extension/thread.ts";

export interface RealDriversOptions {
  nodeId: number;
  runDir: string;
  stateDir: string;
}

/**
 * Creates the drivers for this host's kernel, files and service manager. `vmGate` is a warmed-up VM gate to use first.
 */
export function createRealDrivers(
  options: RealDriversOptions,
  extensionThread = new ExtensionThread(),
  vmGate?: VmGate,
): Drivers {
  const context: HostContext = { nowUs: monotonicUs };
  const ipTool = createIpTool(context);
  let ready = vmGate;
  return {
    gate: createRealGate(context, extensionThread.address.gateOptions),
    extensionThread,
    address: createRealAddress(ipTool),
    routing: createRealRouting(context),
    carrier: createRealCarrier(ipTool),
    announcer: createRealAnnouncer(context),
    linkMonitor: createRealLinkMonitor(context),
    bridgeFilter: createBridgeFilter(context),
    readiness: createReadinessProbe(),
    vm: {
      hypervisor: ({ hypervisor }) => createRealHypervisor(context, { uri: hypervisor }),
      diskHolds: (runDir: string) => new DiskHolds(context, runDir),
      persistentDomains: ({ hypervisor }) => new PersistentDomains(context, hypervisor),
      gate: () => {
        const gate = ready ?? createRealVmGate(context, extensionThread.vms.gateOptions);
        ready = undefined;
        return gate;
      },
      carrier: createRealCarrier(ipTool),
      gateMonitor: new GateMonitor(context, options.runDir),
      extensions: extensionThread.vms,
      powerDevice: (config) => createFenceAgent(context, config),
      firmwareDisk: () => new FirmwareDisk(context),
      daemonTest: ({ hypervisor }) => createDaemonTest(context, hypervisor),
      startGuard: () => new StartGuard(context, options),
      qemuImgWrapper: () => new QemuImgWrapper(context, options),
      moveSource: () => new MoveSource(context),
      moveTarget: () => new MoveTarget(context),
      diskPresence: () => new DiskPresence(context),
      storageProbe: () => createRealStorageProbe(context),
      storage: (cluster) => createStorageDrivers({ host: context, ...cluster }),
      drbd: (stateDirectory, onChange) => createRealDrbd(context, stateDirectory, onChange),
      watchdog: (config) => createRealWatchdog(context, config),
    },
    serviceDriversOf: (config) => ({
      lock: createRealLockFile(config.lockFile ?? join(options.runDir, "service.lock")),
      marker: createRealLockFile(config.relocatedMarker ?? join(options.runDir, "relocated")),
      service: serviceOf(context, config, options),
    }),
  };
}

/**
 * Creates the drivers for a successor, and starts every tool that it needs at first. On a busy host, starting them
 * after the takeover would take longer than the gates stay open.
 */
export async function createReadyDrivers(
  options: RealDriversOptions,
  config: ClusterConfig,
): Promise<Drivers> {
  const thread = new ExtensionThread();
  const vmGate =
    config.machines === undefined
      ? undefined
      : createRealVmGate({ nowUs: monotonicUs }, thread.vms.gateOptions);
  const drivers = createRealDrivers(options, thread, vmGate);
  // A failure is ignored here, because it recurs and is reported when the tool is needed.
  await Promise.allSettled([
    drivers.gate.warmUp(),
    vmGate?.warmUp(),
    drivers.linkMonitor.start(),
    drivers.announcer.watch([]),
    ...config.clusterIps.map((ip) => drivers.address.inspect(ip)),
    hasRoutes(config) ? drivers.routing.change(NO_ROUTING_CHANGES) : undefined,
  ]);
  return drivers;
}

function serviceOf(
  context: HostContext,
  config: ClusterConfig,
  { nodeId, runDir, stateDir }: RealDriversOptions,
): ManagedService | null {
  const managed = config.managedService;
  switch (managed.kind) {
    case "none":
      return null;
    case "unit":
      return createUnitService(context, { unit: managed.unit });
    case "command":
      return createCommandService(context, {
        command: managed.command,
        pidFile: join(runDir, "managed-service.pid"),
        logFile: join(stateDir, "log", "managed-service.log"),
        environment: {
          QUORATE_CLUSTER: config.clusterName,
          QUORATE_NODE_ID: String(nodeId),
          QUORATE_RUN_DIR: runDir,
        },
      });
    default:
      return assertNever(managed);
  }
}
