import {
  type ClusterConfig,
  type VmsConfig,
  type ManagedServiceConfig,
  type PowerDeviceConfig,
  type WatchdogConfig,
} from "@quorate/contracts";
import type {
  Address,
  Announcer,
  BridgeFilter,
  Carrier,
  Drbd,
  Gate,
  Hypervisor,
  LinkMonitor,
  LockFile,
  VmGate,
  ManagedService,
  PowerDevice,
  ReadinessProbe,
  Routing,
  StorageDriver,
  StorageDriverContext,
  StorageProbe,
  Watchdog,
} from "@quorate/host";
import type {
  DaemonTest,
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
import type { ExtensionThread } from "./extension/thread.ts";

/** Factories for the VM drivers, which are created only on hosts with VM management. */
export interface VmDrivers {
  hypervisor(config: VmsConfig): Hypervisor;
  persistentDomains(config: VmsConfig): PersistentDomains;
  diskHolds(runDir: string): DiskHolds;
  gate(): VmGate;
  /** Only the gates of a real kernel have one. */
  gateMonitor?: GateMonitor;
  carrier: Carrier;
  extensions?: ExtensionThread["vms"];
  firmwareDisk(): FirmwareDisk;
  daemonTest(config: VmsConfig): DaemonTest;
  startGuard(): StartGuard;
  qemuImgWrapper(): QemuImgWrapper;
  diskPresence(): DiskPresence;
  moveSource(): MoveSource;
  moveTarget(): MoveTarget;
  powerDevice(config: PowerDeviceConfig): PowerDevice;
  storageProbe(): StorageProbe;
  /** By the name of the kind of storage. The caller adds the driver for replicated disks, which needs the cluster. */
  storage(context: Omit<StorageDriverContext, "host">): Map<string, StorageDriver>;
  drbd(stateDirectory: string, onChange: () => void): Drbd;
  watchdog(config: WatchdogConfig): Watchdog;
}

/** The drivers for the managed service and its files. They are replaced when the configuration changes. */
export interface ServiceDrivers {
  lock: LockFile;
  marker: LockFile;
  /** Null if no managed service is configured. */
  service: ManagedService | null;
}

/** All the system tools that this service uses. */
export interface Drivers {
  gate: Gate;
  /** Only the gates of a real kernel have one. */
  extensionThread?: ExtensionThread;
  address: Address;
  routing: Routing;
  carrier: Carrier;
  announcer: Announcer;
  linkMonitor: LinkMonitor;
  bridgeFilter: BridgeFilter;
  readiness: ReadinessProbe;
  vm: VmDrivers;
  serviceDriversOf(config: ClusterConfig): ServiceDrivers;
}

/** Whether both configurations name the same managed service and files, so that the drivers can be reused. */
export function sameServiceDrivers(left: ClusterConfig, right: ClusterConfig): boolean {
  return (
    left.lockFile === right.lockFile &&
    left.relocatedMarker === right.relocatedMarker &&
    sameService(left.managedService, right.managedService)
  );
}

export function sameService(left: ManagedServiceConfig, right: ManagedServiceConfig): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}
