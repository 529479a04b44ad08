// What a VM's definition requires of a host, and what the host offers.
export type { HostResources, LibvirtObjects } from "./hypervisor/host-resources.ts";
export {
  localBridge,
  refuseUngatedNetworks,
  resolveDefinition,
  withLibvirtNetworks,
} from "./definition/resolve-definition.ts";
export { FirmwareDisk, firmwareFileError } from "./firmware/firmware-disk.ts";
export { firmwareOf, type VmFirmware, withoutSharedFiles } from "./firmware/firmware-files.ts";
export { definitionNeeds } from "./offers/definition-needs.ts";
export { refuseRejected, RejectedDefinitions, VALID_DEFINITION } from "./offers/rejected-definitions.ts";
export { requirementsOf, requirementsOfLinks } from "./offers/requirements.ts";
export type { Requirement, Verdict } from "./offers/types.ts";

// The guard against a second start.
export {
  copyKeysOf,
  diskKeysOf,
  userKeyOf,
} from "./start-guard/guard-list.ts";
export { differencesOf } from "./definition/differences.ts";
export type { GuardGap } from "./start-guard/daemon-script.ts";
export { createDaemonTest, type DaemonTest } from "./start-guard/daemon-test.ts";
export { type ScriptGaps, ScriptInstaller, unwrittenGap } from "./start-guard/script-installer.ts";
export { StartGuard } from "./start-guard/start-guard.ts";
export { restoreBootFiles } from "./hypervisor/boot-files.ts";

// Persistent domains for libvirt's own tools.
export { DomainReader } from "./domain-table/domain-reader.ts";
export { hasSavedState, readDomainStamps } from "./domain-table/domain-stamps.ts";
export { definitionDigest } from "./definition/definition-digest.ts";
export { isAsWritten } from "./definition/same-definition.ts";
export { withImagesOf } from "./persistent/external-snapshots.ts";
export { editToStore } from "./persistent/edits.ts";
export { baselineOf, keyOf, mergeCatalogs } from "./persistent/merge-catalogs.ts";
export {
  editedDefinition,
  imagesAfter,
  persistentDefinition,
  plainDefinition,
  withChangedDisks,
  withNicsOf,
} from "./persistent/persistent-definition.ts";
export { withOtherImages, withOverlayDirectories } from "./definition/disk-doubts.ts";
export {
  hasAllErrorDefaults,
  printedWithoutErrorDefaults,
  withErrorDefaults,
} from "./definition/error-defaults.ts";
export { unpreparedPart } from "./persistent/compare-definitions.ts";
export { plainSnapshot, preparedSnapshot } from "./persistent/snapshot-definitions.ts";
export { type DiskPlace, DiskPresence } from "./persistent/disk-presence.ts";
export { processStampOf } from "./hypervisor/status-files.ts";
export { type ImageRequest, needsWrapper, QemuImgWrapper } from "./disk-holds/qemu-img-wrapper.ts";
export { PersistentDomains } from "./persistent/persistent-domains.ts";
export type { StartRequest } from "./start-guard/start-requests.ts";

export { DiskHolds } from "./disk-holds/disk-holds.ts";
export { withoutAttachedDevices } from "./persistent/attached-devices.ts";

export { GateMonitor, type MissingGate, type MonitoredState } from "./gate-monitor/gate-monitor.ts";

// Moves with disks.
export { MoveSource } from "./disk-moves/move-source.ts";
export { MoveTarget } from "./disk-moves/move-target.ts";
export { imageNameOf, localFilesOf, nfsMarksOf, withMovedFiles } from "./disk-moves/moved-definitions.ts";
