// The life cycle of a service: start, stop, context, clocks and deferred work.
export { LATE_FLAGS_VARIABLE, type Lifecycle, runService } from "./process/lifecycle.ts";
export {
  DEFAULT_CONFIG_FILE,
  DEFAULT_HEALTH_BASE,
  DEFAULT_KEYS_DIR,
  DEFAULT_RUN_DIR,
  DEFAULT_STATE_DIR,
  notifyFilePath,
  readRunningConf,
  type ServiceContext,
} from "./process/service-context.ts";
export { type NodeFile, readNodeFile, USER_DIRECTORIES, userDirectory } from "./process/node-file.ts";
export { LoopClock } from "./process/loop-clock.ts";
export { BoottimeJumpDetector, bootId, monotonicUs } from "./process/clock.ts";
export { StallWatch } from "./process/stall-watch.ts";
export { warmUpWhenSettled } from "./process/warm-up.ts";
export { ReportQueue } from "./telemetry/report-queue.ts";
export { SUCCESSOR_VARIABLE, SUCCESSOR_READY, type TakeoverMessage } from "./process/successor.ts";
export { installedVersion, QUORATE_VERSION } from "./version.ts";

// The processes that run without root.
export { type Account, dropPrivileges, NO_NEW_PRIVILEGES } from "./process/drop-privileges.ts";
export { findUsers, isPublicDirectory, UNNAMED_IDS, type Users } from "./process/users.ts";
export { readMembershipKeys, writeMembershipFiles } from "./process/membership-files.ts";
export { loopbackListener } from "./listeners.ts";

// The bus: the connection to the local nats-server, its credentials, and events.
export { Bus, type BusSubscription } from "./bus/bus.ts";
export { type BusAccess, followGrants } from "./bus/follow-grants.ts";
export type { Answer, RequestBody } from "./bus/requests.ts";
export { BusCredentialsSchema, readBusCredentials } from "./bus/credentials.ts";
export { RECONNECTING, repeatIfUnanswered, retryTransient } from "./bus/retry.ts";
export { breakRoute } from "./bus/break-route.ts";
export { type EventInput, EventPublisher } from "./bus/event-publisher.ts";

// The nats-server's configuration, and the keys of the cluster and its hosts.
export { applyNatsServerConf, readRoutePassword, reloadNatsServer } from "./bus/nats-server.ts";
export { createClusterCertificate } from "./pki/certificate.ts";
export { KEY_FILES } from "./pki/key-files.ts";
export {
  type HostKey,
  isHostKey,
  isSignedByHost,
  signAsHost,
  keyTableDigest,
  makeHostKey,
  readHostKeys,
  sharedSecret,
  usableHostKeys,
  deleteRetiredKeys,
  retiredKeys,
} from "./pki/host-key.ts";
export {
  type HostPair,
  newSharedCertificate,
  openCertificate,
  readSharedCertificate,
  sealCertificate,
  storeSharedCertificate,
} from "./pki/shared-certificate.ts";
export { serverConfPath } from "./bus/server-files.ts";

// State that outlives a process, on disk or in the run directory.
export {
  overwriteStateFileSync,
  type RefusedFile,
  readStateFile,
  refusedStateFiles,
  reserveStateFile,
  setAside,
  loadStateFile,
  writeReservedStateFile,
  writeStateFile,
  writeStateFileSync,
} from "./storage/state-file.ts";
export { removeReservedStateFile } from "./storage/spare-file.ts";
export { TwoSlotStateFile } from "./storage/state-slots.ts";
export { sweepTemporaries, writeFileDurably, writeFileDurablySync } from "./storage/durable-file.ts";
export { type RevisionEntry, revisionEntryName, readRevisionHistory } from "./storage/revision-history.ts";
export { type RevisionPaths, type RunningRevision, readRunningRevision } from "./storage/running-revision.ts";
export { consumeLogin, createLogin } from "./storage/console-logins.ts";
export { readNotifiedShutdown, storeNotifiedShutdown } from "./storage/notified-shutdown.ts";
export { readNotifyProblems, storeNotifyProblems } from "./storage/notify-problems.ts";
export { readRealTimeState, type RealTimeState, storeRealTimeState } from "./storage/real-time-state.ts";
export {
  readRollingRestartProblem,
  type RollingRestartProblem,
  storeRollingRestartProblem,
} from "./storage/rolling-restart-problem.ts";
export { type Drill, DrillSchema, type HandOver, storeDrill, storedDrills } from "./storage/stored-drills.ts";
export { readRunFile, writeRunFileSync } from "./storage/run-file.ts";
export { readConsoleEndpoints, writeConsoleEndpoints } from "./storage/console-endpoints.ts";
export {
  identifyProcess,
  isAlive,
  isGone,
  type ProcessIdentity,
  pidFilePath,
  readPidFile,
  writePidFile,
} from "./process/pid-file.ts";
export { lockDirectory } from "./storage/directory-lock.ts";
export { type DiskProbeResult, DiskWatch } from "./storage/disk-watch.ts";
export { LOW_SPACE_BYTES, freeSpaceBytes } from "./storage/free-space.ts";

// Logs, metrics, health and the journal.
export { createLogger, type Logger, RateLimit } from "./telemetry/logger.ts";
export { Metrics } from "./telemetry/metrics.ts";
export { type HealthAnswer, type HealthPort, healthPortOf, serveHealth } from "./telemetry/health.ts";
export { httpServer, loadFastify } from "./telemetry/http-server.ts";
export { DecisionRecorder, DECISION_BUFFER_SIZE, recordBus } from "./telemetry/decision-recorder.ts";

// Recordings of the cores' inputs and results, for replay.
export { InputRecorder } from "./recording/input-recorder.ts";
export {
  VM_CORES,
  type VmCore,
  RECORDED_SERVICES,
  type RecordedService,
  serveRecording,
} from "./recording/serve-recording.ts";
export { type RecordingOrigin, RECORDING_FORMAT, sealRecording } from "./recording/sealed-recording.ts";
export { type CrashRecording, crashRecordings, reserveCrashRecording } from "./recording/crash-recording.ts";
export { decodeTagged, encodeTagged } from "./recording/tagged-json.ts";

// This host's addresses.
export { allAddresses, allAddressesSync, type HostAddress } from "./host-addresses.ts";

// Identifying the person behind a process or a signal.
export { issuerOfProcess, issuerFromEnvironment, responsibleUser, processFacts } from "./process/issuer.ts";
export { hostAddresses } from "./host-addresses.ts";
export { checkClusterKeys, createClusterKeys, newClusterKeys } from "./pki/cluster-keys.ts";
export { commandText, issuer, issuerForEach, person, withCommandLine } from "./process/command-issuer.ts";
export { canOthersChange } from "./process/program-path.ts";
export { AUTHENTICATED_EVENT, limitConnections } from "./telemetry/connection-limits.ts";
export { LogoutFiles } from "./storage/logout-files.ts";
export { JournaldCopy } from "./telemetry/journald.ts";
