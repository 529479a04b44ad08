export type { RunningVm } from "./agent/live-changes.ts";
export { refusalsToUnprotect, vmsRelyingOnWatchdog } from "./agent/protection.ts";
export type {
  GateOpening,
  InheritedMigration,
  InstanceEnd,
  SeenInstance,
  VmOutcome,
  VmStep,
} from "./agent/operations.ts";
export { fenceStatesOf } from "./agent/fence-states.ts";
export { createVmHostState, type VmHostState } from "./agent/state.ts";
export { domainStateOf, identityOf } from "./agent/unmanaged.ts";
export { stepVmHost, type VmHostInput } from "./agent/step.ts";
export {
  createStorageWatch,
  stepStorageWatch,
  STORAGE_PROBE_TIMEOUT_US,
  type StorageProbeResult,
  storagesGone,
  type StorageWatchInput,
  type StorageWatchState,
} from "./agent/storage-watch.ts";
export { warmUpRestart } from "./agent/warm-up.ts";
export { lacksRingZero, shouldWithdraw } from "./ring-zero.ts";
export { type Departure, departureOf } from "./departure.ts";
export {
  afterCommand,
  afterCreation,
  definitionSerial,
  desiredOf,
  failoverAfterDefinition,
  followingRecord,
  isDone,
  isOfPredecessor,
  recordChange,
  settingsAfter,
  withDesired,
} from "./desired.ts";
export { lastRunIn } from "./last-run.ts";
export { domainProblems, isAtWork, runningProblem, whyOutdated } from "./domains/findings.ts";
export { matchDomains } from "./domains/leftovers.ts";
export { type DomainsDeps, DomainsLoop, type DomainSources } from "./domains/loop.ts";
export { savedStateDiscarded } from "./domains/outcomes.ts";
export { runningRecords, unmanagedNames } from "./domains/running.ts";
export type { BaselineFacts } from "./domains/state.ts";
export { stepDomains } from "./domains/step.ts";
export type {
  ChangeStep,
  Comparison as DomainComparison,
  DomainOutcome,
  DomainStep,
} from "./domains/steps.ts";
export { mayBeDefined } from "./domains/views.ts";
export { shadowedRecords, waitingSuccessors } from "./forgotten.ts";
export {
  digestsOf,
  guardedRecords,
  guardEntries,
  type GuardIdentity,
  hasAllReports,
} from "./guard-entries.ts";
export type { DesiredVms, StoredRecord } from "./cluster/cluster-vms.ts";
export type { Inventory } from "./cluster/inventory.ts";
export { type VmMessage, type VmsDeps, VmsLoop } from "./loop.ts";
export type { ClusterReader } from "./readers/cluster-reader.ts";
export { describeVms } from "./readers/describe-vms.ts";
export type { MasterReader } from "./readers/master-reader.ts";
export {
  type CommitKind,
  type DesiredWrite,
  type Mastership,
  type RecordsAnswer,
  type RecordsBasis,
  RecordsCache,
  type RecordsCommit,
} from "./records/cache.ts";
export { correcting, correctionOf, isCorrectable } from "./records/corrections.ts";
export { CommandApplier } from "./records/owner.ts";
export { Upkeep } from "./records/upkeep.ts";
export { ReportSender } from "./report-sender.ts";
export type { VmsSettings } from "./settings.ts";
export { failbackWaits } from "./master/balance/failback-waits.ts";
export { type MoveGoal, planMoves } from "./master/balance/plan-moves.ts";
export { runningDigests } from "./master/open-disks.ts";
export { vmsNotRunning } from "./master/not-running.ts";
export { isOffWanted } from "./master/power-device.ts";
export { whyNotOff } from "./master/power-off-proofs.ts";
export type { RelocatorInput } from "./master/inputs.ts";
export { stepRelocator } from "./master/relocator.ts";
export { silentHosts, vmsDownWithHost } from "./master/silent-hosts.ts";
export {
  createRelocatorState,
  type RelocatorConfig,
  type RelocatorState,
  type VmQuorumStatus,
} from "./master/state.ts";
export { destinationOf, migrationOf, restartOf } from "./master/vm-state.ts";
export { FIRST_PLACEMENT, isGivenUp, runningSize, runsHandedBack, samePlacement } from "./placement.ts";
export { type Arrival, planArrival } from "./planner/plan-arrival.ts";
export { planCutOff } from "./planner/plan-cut-off.ts";
export { planWithout } from "./planner/plan-without.ts";
export { bestHost, candidateHosts, type ClusterHosts, surveyedHost } from "./replication/choose-host.ts";
export { growableDisk, planGrowth, requireTwoCurrentCopies } from "./replication/commands/grow.ts";
export {
  blankCopy,
  firstRecord,
  freePort,
  planSecondCopy,
  namesOwnPlace,
  refuseUnfitVm,
  refuseVmInTransit,
  secondPlace,
  sourceCopy,
  type SwitchPlan,
  withSecondCopy,
} from "./replication/commands/replicate.ts";
export { type CommandSubject, seeVm } from "./replication/commands/subject.ts";
export {
  copyLines,
  copyToKeep,
  isSingle,
  withEnding,
  withPlainDisks,
} from "./replication/commands/unreplicate.ts";
export { chooseCopy } from "./replication/commands/use-copy.ts";
export { accessTo, isReleased, maySwitch } from "./replication/current.ts";
export { type LinkPlan, planEncryption } from "./replication/encryption.ts";
export { outdatedDiskWarnings } from "./replication/outdated-disks.ts";
export { type RebuildView, whyRebuild } from "./replication/rebuild.ts";
export { canTakeSecret, isSecretDue, secretFor, withSecret } from "./replication/secret.ts";
export { copyOn, otherCopy, withEnd, withReplacementOrder } from "./replication/records.ts";
export { copyReports } from "./replication/report.ts";
export {
  hasPrimary,
  type HostReports,
  peerCopies,
  reportedCopies,
  reportOfCopy,
} from "./replication/reported-copies.ts";
export { lackOfRoom } from "./replication/room.ts";
export {
  type CopyStep,
  createReplicationState,
  type DiskUse,
  type ReplicationOutcome,
  type ReplicationState,
  type ReplicationStep,
} from "./replication/state.ts";
export { type ReplicationInput, stepReplication } from "./replication/step.ts";
export { remainingMsOf, type Sample, withSample } from "./replication/time-left.ts";
export { useOfCopy, type UseSources } from "./replication/use.ts";
export { isUnused, vmOfReplication } from "./replication/users.ts";
export {
  BLOCK_BYTES,
  type CompareAnswer,
  compareCopies,
  type Comparison,
  type DifferingBlock,
} from "./verification/compare.ts";
export {
  comparingHost,
  isAbout,
  isComparisonDue,
  type ReportedCopy,
  mayFreeLeaks,
  verificationOf,
  whyNotComparable,
} from "./verification/pair.ts";
export { predecessorToAdopt } from "./commands/reused-name.ts";
export { placementOfAdoption, startedByLibvirt } from "./agent/adoption.ts";
export { type AdoptionFacts, adoptionSentences, type AdoptionStep, planAdoption } from "./commands/adopt.ts";
export { definitionToManage, unmanagedError } from "./commands/unmanaged-domain.ts";
export { changedMeanwhile, type DefineRequest, planDefine } from "./commands/define.ts";
export { movingTo } from "./master/describe.ts";
export {
  refuseFailedMove,
  refuseLateCancel,
  refuseOverruledRestart,
  unmovedVm,
} from "./commands/failures.ts";
export { planForget } from "./commands/forget.ts";
export { planMove, refuseMoveOrder, runsOn } from "./commands/move.ts";
export {
  type CommandPlan,
  type ConfiguredVm,
  entryWith,
  NOT_CONFIGURED,
  refuseUnlessStoppedWhileHeld,
} from "./commands/plan.ts";
export { planPolicy, type Policies, policiesText, type RulesFacts } from "./commands/policy.ts";
export { planRename, vmToRename } from "./commands/rename.ts";
export { planRestart, type RestartOrder, restartInput } from "./commands/restart.ts";
export { planStart, type StartRequest, startSentences } from "./commands/start.ts";
export { type ClusterStatus, NO_STATUS, type VmStatus } from "./commands/status.ts";
export { VmRefusal } from "./commands/several.ts";
export { planStop } from "./commands/stop.ts";
export {
  type ComparedVm,
  type Comparisons,
  refuseUnmanagedElsewhere,
  releasedError,
  refuseNewName,
} from "./commands/taken.ts";
export {
  basisIn,
  type CommandView,
  commandView,
  findManaged,
  isInView,
  isShuttingDown,
  needsReplica,
  networkDefault,
  requireManaged,
  unknownVm,
  type VmBasis,
} from "./commands/view.ts";
export { endsHold, refuseHeld, refuseToHold, refuseUnsavedFirmware } from "./commands/hold.ts";
export {
  dependenciesAfterRelease,
  processToHandBack,
  recordToHandBack,
  refuseToHandBack,
  undoneRelease,
} from "./commands/hand-back.ts";
export { planProtect, type ProtectionFailure, protectionOutcome } from "./commands/protect.ts";
export { planRelease, type ReleasePlan, releaseSentences, undoSentences } from "./commands/release.ts";
export { planImageChoice } from "./commands/choose-images.ts";
export { batchesOf, unchangedSpans, whyNotOverwritable } from "./verification/repair.ts";
export { bytesOf, joined, unitsOf } from "./verification/spans.ts";
export { OPEN_POLICY, plan, type PlanNode, type PlanPolicy, type PlanVm } from "./planner/planner.ts";
export type { HugepagePools } from "./master/state.ts";
export { planImageCommand } from "./domains/image-answers.ts";
export {
  deciderOfStart,
  notPlacedText,
  obstacleText,
  planToolStart,
  staleSaveText,
} from "./domains/start-answers.ts";
export { objectionToToolStart, TOOL_START_WAIT_US } from "./agent/tool-starts.ts";
export { type DiskFile, lowSpaceOf } from "./storage-space.ts";
export { type HostUse, ownUseMib, nextHostUse } from "./host-use.ts";
export { awaitsDisks } from "./agent/disk-moves.ts";
export {
  type DiskMoveRequest,
  diskMoveRequest,
  pathsToAsk,
  outcomeOnNfs,
  planDiskMove,
  refuseHostsWithoutDiskMoves,
  refuseLackingTarget,
} from "./commands/move-disks.ts";
export { hasLocalDisk } from "./commands/adopt-replicated.ts";
