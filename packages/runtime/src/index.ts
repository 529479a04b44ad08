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
export { Afterwards } from "./afterwards.ts";
export { SUCCESSOR_VARIABLE, SUCCESSOR_WAITS, type SuccessorTurn } from "./successor.ts";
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
  keyTableName,
  makeHostKey,
  readHostKeys,
  sharedSecret,
  usableHostKeys,
} from "./host-key.ts";
export { certificateEnd } from "./message-identity.ts";

// State that outlives a process, on disk or in the run directory.
export {
  type RefusedFile,
  readStateFile,
  refusedStateFiles,
  setAside,
  takeStateFile,
  writeStateFile,
  writeStateFileSync,
} from "./state-file.ts";
export { StateInSlots } from "./state-slots.ts";
export { sweepTemporaries, writeFileDurably, writeFileDurablySync } from "./durable-file.ts";
export { type DocumentEntry, documentEntryName, readDocumentHistory } from "./document-history.ts";
export { type DocumentPaths, type RunningDocument, readRunningDocument } from "./running-document.ts";
export { readRunFile, writeRunFileSync } from "./run-file.ts";
export { readConsolePlace, writeConsolePlace } from "./console-place.ts";
export {
  identifyProcess,
  isAlive,
  isGone,
  type ProcessIdentity,
  pidFilePath,
  readPidFile,
  writePidFile,
} from "./pid-file.ts";
export { holdDirectory } from "./folder-lock.ts";
export { type DiskAnswer, DiskWatch } from "./disk-watch.ts";
export { LITTLE_ROOM_BYTES, roomInBytes } from "./room.ts";

// Logs, metrics, health and the journal.
export { createLogger, type Logger } from "./logger.ts";
export { Metrics } from "./metrics.ts";
export {
  askHealth,
  type Health,
  type HealthAnswer,
  healthOf,
  type HealthSource,
  tellHealth,
} from "./health.ts";
export { DecisionRecorder, REMEMBERED_DECISIONS, recordBus } from "./decision-recorder.ts";

// Recordings of the cores' inputs and results, for replay.
export { InputRecorder, programDigest } from "./input-recorder.ts";
export {
  MACHINE_CORES,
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
export { issuerBehind, issuerGiven, personBehind, processFacts } from "./people.ts";
