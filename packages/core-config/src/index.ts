export { isReplacementDue, nextCertificateStep, withHolders } from "./certificate.ts";
export { type Objection, objectionToChange } from "./change-rules.ts";
export {
  type RevisionTools,
  type RevisionVerdict,
  type EditedText,
  formatRef,
  type StoredRevision,
  sameContent,
  sameRef,
} from "./revisions.ts";
export {
  type FetchResult,
  type ProposalRequest,
  ConfigStoreLoop,
  type ConfigStoreDeps,
  type WriteResult,
  type ConfigStoreGiven,
} from "./loop.ts";
export {
  evaluateOperatorFile,
  type OperatorFileContent,
  type OperatorFileQuestion,
  type OperatorFileVerdict,
} from "./operator-file.ts";
export { configStoreProblems } from "./problems.ts";
export { RecordedTools, replayTools, type ToolAnswer } from "./recorded-tools.ts";
export {
  createRecordsState,
  type RecordsCluster,
  type RecordsDisk,
  type RecordsEffect,
  type RecordsInput,
  type RecordsState,
  type StoredRecords,
  type WriteOutcome,
} from "./records/state.ts";
export { isUnsureOfUnused } from "./records/leading.ts";
export { stepRecords } from "./records/step.ts";
export { compareRecordsRefs, deltaSince, withDelta } from "./records/table.ts";
export { barrierProposal, ConfigForRecords } from "./records/with-config.ts";
export { chooseRings, ringsToReset, type RouteRings } from "./route-rings.ts";
export {
  createConfigStore,
  type Proposal,
  type ProposalResult,
  type ConfigStoreEffect,
  type ConfigStoreEvent,
  type ConfigStoreInput,
  type ConfigStoreState,
} from "./state.ts";
export { stepConfigStore } from "./step.ts";
