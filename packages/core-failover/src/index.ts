export { type FailoverConfig, failoverConfigOf } from "./config.ts";
export { type FailoverInput, isTakenDown, step } from "./failover.ts";
export { evaluateGrant } from "./grant.ts";
export { FailoverLoop, type FailoverDeps } from "./loop.ts";
export { warmUpTakeOvers } from "./warm-up.ts";
export { warmUpRestart } from "./vm/agent/warm-up.ts";
export { createFailoverState, type FailoverEvent, type FailoverState } from "./state.ts";
export type { OrderedStep } from "./step-context.ts";
export {
  compareGrantNames,
  type FileName,
  type FileState,
  type GrantName,
  type Step,
  type StepOutcome,
} from "./step.ts";
export { type Departure, departureOf } from "./vm/departure.ts";
export { type VmHostInput, stepVmHost } from "./vm/agent/step.ts";
export { refusalsToUnprotect } from "./vm/agent/protection.ts";
export type { RunningVm } from "./vm/agent/live-changes.ts";
export {
  type InstanceEnd,
  createVmHostState,
  type GateOpening,
  type SeenInstance,
  type VmHostState,
  type VmOutcome,
  type VmStep,
  runsUnprotected,
} from "./vm/agent/state.ts";
export { type Arrival, planArrival } from "./vm/planner/plan-arrival.ts";
export { planCutOff } from "./vm/planner/plan-cut-off.ts";
export { planWithout } from "./vm/planner/plan-without.ts";
export {
  VmsLoop,
  type VmsSettings,
  type VmsDeps,
} from "./vm/loop.ts";
export { OPEN_POLICY, plan, type PlanNode, type PlanPolicy, type PlanVm } from "./vm/planner/planner.ts";
export { vmsWithoutOtherHost } from "./vm/planner/other-hosts.ts";
export { vmsNotRunning } from "./vm/master/not-running.ts";
export { silentHosts, vmsDownWithHost } from "./vm/master/silent-hosts.ts";
export { isOffWanted } from "./vm/master/power-device.ts";
export { whyNotOff } from "./vm/master/power-off-proofs.ts";
export {
  createStorageWatch,
  stepStorageWatch,
  STORAGE_PROBE_TIMEOUT_US,
  storagesGone,
  type StorageProbeResult,
  type StorageWatchInput,
  type StorageWatchState,
} from "./vm/agent/storage-watch.ts";
export { type RelocatorInput, stepRelocator } from "./vm/master/relocator.ts";
export {
  createRelocatorState,
  type VmQuorumStatus,
  type RelocatorConfig,
  type RelocatorState,
} from "./vm/master/state.ts";
export {
  comparePlacements,
  compareRecords,
  FIRST_PLACEMENT,
  isGivenUp,
  samePlacement,
} from "./vm/placement.ts";
export type {
  InstanceFailure,
  InstanceReport,
  PlacementName,
  VmInventory,
  VmOrder,
  VmRecord,
  VmReport,
  VmAssignment,
} from "@quorate/contracts";
export {
  afterCommand,
  afterCreation,
  desiredOf,
  type DesiredVms,
  followingRecord,
  isDone,
  isOfPredecessor,
  recordChange,
  settingsAfter,
  withDesired,
} from "./vm/desired.ts";
export { forgottenVms, shadowedRecords, waitingSuccessors } from "./vm/forgotten.ts";
