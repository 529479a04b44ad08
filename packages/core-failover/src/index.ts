export { type FailoverConfig, failoverConfigOf } from "./config.ts";
export { type FailoverInput, isTakenDown, step } from "./failover.ts";
export { evaluateGrant } from "./grant.ts";
export { FailoverLoop, type FailoverDeps } from "./loop.ts";
export { warmUpTakeOvers } from "./rehearsal.ts";
export { warmUpRestart } from "./vm/rehearsal.ts";
export { createFailoverState, type FailoverEvent, type FailoverState } from "./state.ts";
export type { OrderedStep } from "./turn.ts";
export {
  compareGrantNames,
  type FileName,
  type FileState,
  type GrantName,
  type Step,
  type StepOutcome,
} from "./step.ts";
export { type Departure, departureOf } from "./vm/departure.ts";
export { type VmHostInput, stepVmHost } from "./vm/host.ts";
export { refusalsToUnprotect } from "./vm/host-protection.ts";
export type { RunningVm } from "./vm/host-running.ts";
export {
  type InstanceEnd,
  createVmHostState,
  type GateOpening,
  type SeenInstance,
  type VmHostState,
  type VmOutcome,
  type VmStep,
  runsUnprotected,
} from "./vm/host-state.ts";
export { type Arrival, planArrival } from "./vm/plan-arrival.ts";
export { planCutOff } from "./vm/plan-cut-off.ts";
export { planWithout } from "./vm/plan-without.ts";
export {
  VmsLoop,
  type VmsSettings,
  type VmsDeps,
} from "./vm/loop.ts";
export { OPEN_POLICY, plan, type PlanNode, type PlanPolicy, type PlanVm } from "./vm/planner.ts";
export { vmsWithoutOtherHost } from "./vm/other-hosts.ts";
export { vmsNotRunning } from "./vm/not-running.ts";
export { silentHosts, vmsDownWithHost } from "./vm/silent-hosts.ts";
export { isOffWanted } from "./vm/power-device.ts";
export { whyNotOff } from "./vm/power-off.ts";
export {
  createStorageWatch,
  stepStorageWatch,
  STORAGE_PROBE_TIMEOUT_US,
  storagesGone,
  type StorageProbeResult,
  type StorageWatchInput,
  type StorageWatchState,
} from "./vm/storage-watch.ts";
export { type RelocatorInput, stepRelocator } from "./vm/relocator.ts";
export {
  createRelocatorState,
  type VmQuorumStatus,
  type RelocatorConfig,
  type RelocatorState,
} from "./vm/relocator-state.ts";
export { comparePlacements, compareRecords, FIRST_PLACEMENT, isGivenUp, samePlacement } from "./vm/words.ts";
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
