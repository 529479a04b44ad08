// The life cycle of a service: start, stop, context, clocks and deferred work.
export { type Lifecycle, runService } from "./lifecycle.ts";
export {
  DEFAULT_CONFIG_FILE,
  DEFAULT_HEALTH_BASE,
  DEFAULT_KEYS_DIR,
  DEFAULT_RUN_DIR,
  DEFAULT_STATE_DIR,
  type NodeFile,
  readNodeFile,
  readRunningConf,
  type ServiceContext,
} from "./service-context.ts";
export { LoopClock } from "./loop-clock.ts";
export { BoottimeJumpDetector, bootId, monotonicUs } from "./clock.ts";
export { StallWatch } from "./stall-watch.ts";
export { warmUpWhenSettled } from "./rehearse.ts";
export { ReportQueue } from "./afterwards.ts";
export { SUCCESSOR_VARIABLE, SUCCESSOR_READY, type TakeoverMessage } from "./successor.ts";
export { QUORATE_VERSION } from "./version.ts";

// The bus: the connection to the local nats-server, its credentials, and events.
export { Bus, type BusSubscription } from "./bus.ts";
export type { Answer } from "./bus-requests.ts";
export { BusCredentialsSchema, readBusCredentials } from "./bus-credentials.ts";
export { breakRoute } from "./break-route.ts";
export { type EventInput, EventPublisher } from "./event-publisher.ts";

// The nats-server's configuration, and the keys of the cluster and its hosts.
export { applyNatsServerConf, readRoutePassword, reloadNatsServer } from "./nats-server.ts";
export { createClusterCertificate } from "./certificate.ts";
export { KEY_FILES } from "./key-files.ts";
export {
  type HostKey,
  isHostKey,
  keyTableDigest,
  makeHostKey,
  readHostKeys,
  sharedSecret,
  usableHostKeys,
} from "./host-key.ts";
export { certificateExpiry } from "./message-identity.ts";

// State that outlives a process, on disk or in the run directory.
export {
  type RefusedFile,
  readStateFile,
  refusedStateFiles,
  setAside,
  loadStateFile,
  writeStateFile,
  writeStateFileSync,
} from "./state-file.ts";
export { TwoSlotStateFile } from "./state-slots.ts";
export { sweepTemporaries, writeFileDurably, writeFileDurablySync } from "./durable-file.ts";
export { type RevisionEntry, revisionEntryName, readRevisionHistory } from "./document-history.ts";
export { type RevisionPaths, type RunningRevision, readRunningRevision } from "./running-document.ts";
export { readRunFile, writeRunFileSync } from "./run-file.ts";
export { readConsoleEndpoints, writeConsoleEndpoints } from "./console-place.ts";
export {
  identifyProcess,
  isAlive,
  isGone,
  type ProcessIdentity,
  pidFilePath,
  readPidFile,
  writePidFile,
} from "./pid-file.ts";
export { lockDirectory } from "./folder-lock.ts";
export { type DiskProbeResult, DiskWatch } from "./disk-watch.ts";
export { LOW_SPACE_BYTES, freeSpaceBytes } from "./room.ts";

// Logs, metrics, health and the journal.
export { createLogger, type Logger } from "./logger.ts";
export { Metrics } from "./metrics.ts";
export {
  queryHealth,
  type Health,
  type HealthAnswer,
  healthOf,
  type HealthSource,
  serveHealth,
} from "./health.ts";
export { DecisionRecorder, DECISION_BUFFER_SIZE, recordBus } from "./decision-recorder.ts";

// Recordings of the cores' inputs and results, for replay.
export { InputRecorder, programDigest } from "./input-recorder.ts";
export {
  VM_CORES,
  type VmCore,
  RECORDED_SERVICES,
  type RecordedService,
  serveRecording,
} from "./serve-recording.ts";
export { type RecordingOrigin, RECORDING_FORMAT, sealRecording } from "./sealed-recording.ts";
export { type CrashRecording, crashRecordings } from "./crash-recording.ts";
export { decodeTagged, encodeTagged } from "./tagged-json.ts";

// This host's addresses.
export { allAddresses, allAddressesSync, type HostAddress } from "./host-addresses.ts";

// Identifying the person behind a process or a signal.
export { issuerOfProcess, issuerFromEnvironment, responsibleUser, processFacts } from "./people.ts";
