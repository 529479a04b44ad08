// The cluster address, its gate and its announcements.
export type { Address } from "./address/address.ts";
export { createRealAddress } from "./address/real-address.ts";
export { NO_ROUTING_CHANGES, type Routing } from "./routing/routing.ts";
export { createRealRouting } from "./routing/real-routing.ts";
export type { Gate, GateVip } from "./gate/gate.ts";
export type { FilterAnswer, FilterReading, KernelFilter, NewPermit } from "./gate/kernel-filter.ts";
export type { GateElements, OnRenewed } from "./gate/nft-extension.ts";
export { LeaseGate } from "./gate/lease-gate.ts";
export { createRealGate } from "./gate/real-gate.ts";
export { removeGates } from "./removal/remove-gates.ts";
export type { Announcer } from "./announcer/announcer.ts";
export { createRealAnnouncer } from "./announcer/real-announcer.ts";
export type { Carrier } from "./carrier/carrier.ts";
export { createRealCarrier } from "./carrier/real-carrier.ts";
export type { LinkEvent, LinkMonitor } from "./link-monitor/link-monitor.ts";
export { createRealLinkMonitor } from "./link-monitor/real-link-monitor.ts";

// What runs on the master: the managed service, and the lock file that other programs read.
export type { ManagedService, ReadinessProbe } from "./managed-service/managed-service.ts";
export { createCommandService } from "./managed-service/command-service.ts";
export { createUnitService } from "./managed-service/unit-service.ts";
export { createReadinessProbe } from "./managed-service/real-readiness-probe.ts";
export type { LockFile, LockFileState } from "./lock-file/lock-file.ts";
export { createRealLockFile } from "./lock-file/real-lock-file.ts";

// VMs: libvirt, and the gates for their network and storage traffic.
export type {
  Hypervisor,
  ObservedVm,
  KnownDomain,
  VmDefinition,
  DiskImage,
  VmDisk,
} from "./hypervisor/hypervisor.ts";
export type { StorageEndpoint, StorageNetwork } from "./storage/endpoints.ts";
export { uuidOf } from "./definition/identity.ts";
export { attribute, elementsIn, readXml } from "./definition/xml-elements.ts";
export { namesProtocol } from "./storage/network-disks.ts";
export { createRealHypervisor } from "./hypervisor/real-hypervisor.ts";
export type { GatedVm, VmGate, VmGateInspection } from "./vm-gate/vm-gate.ts";
export { checkVms } from "./vm-gate/vm-ruleset.ts";
export { libvirtAccount } from "./hypervisor/libvirt-account.ts";
export { createRealVmGate } from "./vm-gate/real-vm-gate.ts";
export { type BridgeFilter, type BridgeDrop, createBridgeFilter } from "./bridge-filter/bridge-filter.ts";
export type { StorageProbe } from "./storage-probe/storage-probe.ts";
export { createRealStorageProbe } from "./storage-probe/real-storage-probe.ts";
export { isWithin } from "./tools/subnets.ts";

// VM definitions: parsing, preparing them for any host, and comparing them with the running VM.
export { prepareDefinition } from "./definition/prepare-definition.ts";
export { readDefinition } from "./definition/read-definition.ts";
export { hasReplicableDisks, imagePathsOf, isHostLocalDisk, rawFilesOf } from "./definition/read-disks.ts";
export { memoryMibOf } from "./definition/running-size.ts";
export { completeDefinition } from "./definition/complete-definition.ts";
export { couldBePortal, hasUnnamedServers, usesIscsi } from "./storage/iscsi/portals.ts";
export { ownUserWarnings } from "./definition/own-user-warnings.ts";
export { diskUsesOf, imageUsesOf } from "./definition/disk-identity.ts";
export { removedDevices } from "./definition/removed-devices.ts";
export { runningTaps } from "./definition/running-nics.ts";
export { runningChanges } from "./definition/running-changes.ts";
export { hotpluggedDevices } from "./definition/hotplugged-devices.ts";
export { migrationWarnings } from "./definition/migration-blockers.ts";
export { hasEmulatedTpm } from "./definition/host-differences.ts";
export { liveObstacles } from "./definition/migration-obstacles.ts";
export { needsSameProcessor, runningCpu, usesHostModel } from "./definition/guest-cpu.ts";
export { dropPriority, toolEnvironment } from "./tools/run-tool.ts";
export { isVmLink, VM_USER_FIRST, VM_USER_LAST, vmNumber, vmUser, tapName } from "./definition/vm-number.ts";
export { hostProcessor } from "./hypervisor/processor.ts";
export { snapshotObstacle } from "./hypervisor/migration-job.ts";
export { followDisks, keepSnapshots, runningDisks } from "./definition/running-disks.ts";
export { contentDigest, isSameDefinition } from "./definition/same-definition.ts";

// The kinds of storage.
export { applyStorageConfig, dependsOnStorageConfig } from "./storage/apply-config.ts";
export { createStorageDrivers, type StorageDriverContext } from "./storage/drivers.ts";
export { type DefinedVm, HostStorage } from "./storage/host-storage.ts";
export { kindOf, restoreDisks } from "./storage/kinds.ts";
export {
  type LocalDisk,
  localDisksOf,
  withoutReplication,
  withReplication,
  isBeingSwitched,
  withSwitchedDisks,
} from "./storage/replicated/definitions.ts";
export { switchDisks, switchObstacle, whyNewProcess } from "./storage/replicated/live-switch.ts";
export type { LinkSettings } from "./storage/replicated/drbd-host.ts";
export { createRealDrbd, type Drbd } from "./storage/replicated/drbd.ts";
export { type IpsecKey, type IpsecState, stageOfPort } from "./storage/replicated/ipsec.ts";
export { qcow2DevicesOf } from "./storage/replicated/leaked-clusters.ts";
export { replicationMarks } from "./storage/replicated/replicated.ts";
export { DISKS_MAXIMUM } from "./storage/replicated/resource-file.ts";
export { watchKernelPortals } from "./storage/san/kernel-portals.ts";
export type { DiskUser, StorageConfig, StorageDriver, StorageVm } from "./storage/storage-kind.ts";

// Fencing: power devices and watchdogs.
export type { PowerDevice } from "./power-device/power-device.ts";
export { createFenceAgent, fenceAgentProblem } from "./power-device/fence-agent.ts";
export type { Watchdog } from "./watchdog/watchdog.ts";
export { createRealWatchdog } from "./watchdog/real-watchdog.ts";

// The context and tools that the drivers share.
export type { HostContext } from "./tools/host-context.ts";
export { createIpTool } from "./tools/ip-tool.ts";
export { markOpenVswitchPorts } from "./definition/mark-ports.ts";
export { type VncEndpoint, vncEndpoint } from "./screen/vnc-endpoint.ts";
export { renameDefinition } from "./definition/rename-definition.ts";
