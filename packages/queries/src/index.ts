export { offWarning } from "./off-warning.ts";
export { ASK_LIMIT_MS, openBus } from "./bus-client.ts";
export {
  configurationOf,
  findNode,
  loadConfiguration,
  matchName,
  nodeIdOf,
  parseConfiguration,
  readConfigurationFile,
  refuseDangerous,
  runningConfiguration,
  runningText,
} from "./configuration-file.ts";
export { consoleAddresses, type Session, SessionSchema } from "./console-login.ts";
export type { Drill, HandOver } from "@quorate/runtime";
export { addToAudit, queryJournal } from "./journal-source.ts";
export {
  type VmLine,
  type VmList,
  VmListSchema,
  type VmPlan,
  VmPlanSchema,
} from "./vm/schema.ts";
export {
  forgottenNote,
  noOtherHostNotes,
  pendingNote,
  proofNeeded,
  relocatable,
  hostNetworkNotes,
} from "./vm/notes.ts";
export {
  type KnownVms,
  linesOf,
  shuttingDownOf,
  type VmKnowledge,
  vmLines,
  releasedOf,
  unprotectedOf,
  type DesiredState,
  usesLocalDisk,
} from "./vm/lines.ts";
export { vmTable } from "./vm/table.ts";
export {
  type CopyLine,
  BEGINS_LATER,
  copyPredicate,
  copyStateText,
  keptCopiesNotes,
  currentCopies,
  type ReplicationLine,
  sizeText,
} from "./vm/copy-texts.ts";
export { fetchVmDetails, type VmDetails, VmDetailsSchema } from "./vm/details.ts";
export {
  type GroupLine,
  GroupLineSchema,
  groupLines,
  isGroupMet,
  type ListedGroup,
  ListedGroupSchema,
} from "./vm/groups.ts";
export { fetchVmHistory, type VmHistory, VmHistorySchema } from "./vm/history.ts";
export { type DevicesAnswer, fetchDevices } from "./vm/devices.ts";
export {
  DIFFER_AT_NEXT_START,
  diskProtection,
  nicAttachment,
  nicProtection,
  STORAGE_PROTECTIONS,
} from "./vm/device-texts.ts";
export { copyProblemOf } from "./vm/copy-problems.ts";
export {
  differenceRemedy,
  exactSizeText,
  progressText,
  verificationProblemOf,
  verificationText,
} from "./vm/verification-texts.ts";
export { replicateNotes } from "./vm/replicate-hint.ts";
export { lackWithRemedy, offerNotes } from "./vm/offers.ts";
export { parseDuration, parseMoment } from "./parse-time.ts";
export { recentStops, recentStopsText } from "./vm/recent-stops.ts";
export {
  snapshotOver,
  locateNode,
  type NodeDirs,
  type ServiceReply,
  type Snapshot,
  storedRef,
  takeSnapshot,
} from "./status/snapshot.ts";
export { quotedForShell } from "@quorate/contracts";
export { stateText, VmStates } from "./vm/state.ts";
export { vmGuarantees, vmStatusRows, vmsStatus } from "./status/vms.ts";
export { networkRows } from "./status/networks.ts";
export { lostStorageText } from "./status/storages.ts";
export { type StorageLine, type StorageList, StorageListSchema } from "./storage/schema.ts";
export { fetchStorageList } from "./storage/storage-list.ts";
export { FENCING_TEXTS, reachText, someOf, storageName, storageNotes } from "./storage/texts.ts";
export { hostVersions, type HostVersion, HostVersionSchema } from "./host-versions.ts";
export { statusOf } from "./status/status.ts";
export { groupByCause, isSameStorageFault, type ProblemGroup } from "./status/problem-groups.ts";
export { REMEDIES } from "./status/remedies.ts";
export { serveHostStatus } from "./status/serve-status.ts";
export { askOtherHost, recentAnswers } from "./status/other-hosts.ts";
export { startingVms, troubledHosts, verdictOf, VERDICTS } from "./status/verdict.ts";
export { hostNamesOf, readHostNames } from "./host-names.ts";
export { tableLines } from "./table-lines.ts";
export { localTime } from "./local-time.ts";
export { type Tolerance, toleranceOf, ToleranceSchema } from "./vm/tolerance.ts";
export { type Loss, type NodeLine, type Status, StatusSchema } from "./status/schema.ts";
export { accountOf, accountText } from "./why/accounts.ts";
export { asJournal, type PeerLog, peerLogs, peerLog, type TimeSpan } from "./why/peer-logs.ts";
export { logsSinceDowntime, withDowntimes } from "./why/spans.ts";
export { outageText } from "./why/outages.ts";
export { explain, type Explanation } from "./why/explain.ts";
export { ago, clock, day, dayAndTime, duration, list, withoutMillis } from "./why/phrases.ts";
export { inLocalTime } from "./why/phrases.ts";
export { type Readable, readableFor } from "./why/readable.ts";
export { vmNowText } from "./why/summary.ts";
export { parseTarget, type WhyTarget } from "./why/target.ts";
export type { Journal } from "./why/journal.ts";
export { type ListedIncident, listedIncidents } from "./why/incident-list.ts";
export { lossesOf, nextMasterOf } from "./status/losses.ts";
export { rebootText } from "./status/maintenance.ts";
export {
  downNode,
  fetchNamedVms,
  fetchVmKnowledge,
  masterOf,
  NO_VMS,
  requestVms,
  vmList,
  lostNetwork,
  type NetworkPlan,
  planCutOff,
  planWithout,
  unlessVmsOff,
  vmsOff,
} from "./vm/requests.ts";
export { otherNodes, whyFrom, whyFromJournals, type WhyAnswer, whyJson, whyOf } from "./why/answer.ts";
export { type HostExplanation, type Outage, type WhyJson, WhySchema } from "./why/schema.ts";
export { failureJson } from "./failure.ts";
export { type Direction, type Links, LinksSchema } from "./links-schema.ts";
export { peerReports, linksOf } from "./links.ts";
export {
  askVersions,
  commitDoubts,
  readVersions,
  mergedHistory,
  type RevisionHistory,
  revisionHistory,
  versionList,
  type Versions,
  versionText,
  wasKeyListed,
} from "./config-history.ts";
export { type VersionLine, VersionLineSchema } from "./config-history-schema.ts";
export { migrationText } from "./vm/migration-text.ts";
export { brokenGroups, groupWarnings } from "./vm/broken-groups.ts";
export { healthText } from "./vm/health.ts";
export { failbackText } from "./vm/failback-text.ts";
export { discoverDomains, fetchUnmanagedVms, type UnmanagedVms, UnmanagedVmsSchema } from "./vm/unmanaged.ts";
export { type LeaseLapses, LeaseLapsesSchema, isNetworkLapse, readLeaseLapses } from "./lease-lapses.ts";
export { stopNotes } from "./vm/stops.ts";
export {
  isActive,
  isOnOlderHost,
  isReady,
  placementOf,
  restartProgress,
  shutdownLimitNotes,
} from "./vm/activity.ts";
export { moveObstacles } from "./vm/move-obstacles.ts";
export { type EditedRules, editRules, type RulesEdit, rulesRefusal, warningLines } from "./edit-rules.ts";
export { requireVmRules } from "./vm/require-rules.ts";
export { vmNamed } from "./vm/named.ts";
export { committedRevision, refuseWithoutQuorum } from "./committed-revision.ts";
export { parseRelocateAfter } from "./vm/relocate-after.ts";
