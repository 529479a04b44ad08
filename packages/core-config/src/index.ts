export { type Objection, objectionToChange } from "./change-rules.ts";
export {
  type DocumentTools,
  type DocumentVerdict,
  type EditedText,
  formatRef,
  type StoredDocument,
  sameContent,
  sameRef,
} from "./documents.ts";
export {
  type FetchResult,
  type ProposalRequest,
  RegisterLoop,
  type RegisterWorld,
  type WriteResult,
  type RegisterGiven,
} from "./loop.ts";
export {
  judgeOperatorFile,
  type OperatorFileContent,
  type OperatorFileQuestion,
  type OperatorFileVerdict,
} from "./operator-file.ts";
export { registerProblems } from "./problems.ts";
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
export { stepRecords } from "./records/step.ts";
export { compareRecordsRefs, deltaSince } from "./records/table.ts";
export { chooseRings, type RouteRings } from "./route-rings.ts";
export {
  createRegister,
  type Proposal,
  type ProposalResult,
  type RegisterEffect,
  type RegisterEvent,
  type RegisterInput,
  type RegisterState,
} from "./state.ts";
export { stepRegister } from "./step.ts";
