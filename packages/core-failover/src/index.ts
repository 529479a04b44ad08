export { type FailoverConfig, failoverConfigOf, type Timing, timingOf } from "./config.ts";
export { type FailoverInput, isTakenDown, step } from "./failover.ts";
export { judge, type Verdict } from "./grant.ts";
export { FailoverLoop, type FailoverWorld } from "./loop.ts";
export { rehearseTakeOvers } from "./rehearsal.ts";
export { rehearseRestart } from "./vm/rehearsal.ts";
export { createFailoverState, type FailoverEvent, type FailoverState } from "./state.ts";
export type { OrderedStep } from "./turn.ts";
export {
  type Carrier,
  compareGrantNames,
  type FileName,
  type FileState,
  type GateRefusal,
  type GrantName,
  type Step,
  type StepError,
  type StepOutcome,
} from "./step.ts";
export { type Departure, departureOf } from "./vm/departure.ts";
export { type VmHostInput, stepVmHost } from "./vm/host.ts";
export { refusalsToUnprotect } from "./vm/host-protection.ts";
export type { RunningMachine } from "./vm/host-running.ts";
export {
  type CopyEnd,
  createVmHostState,
  type GateOpening,
  type SeenCopy,
  type VmGrant,
  type VmHostConfig,
  type VmHostEffect,
  type VmHostState,
  type VmOutcome,
  type VmStep,
} from "./vm/host-state.ts";
export { type Arrival, type PlanArrival, planArrival } from "./vm/plan-arrival.ts";
export { type PlanCutOff, planCutOff } from "./vm/plan-cut-off.ts";
export { planWithout, type PlanWithout } from "./vm/plan-without.ts";
export {
  MachinesLoop,
  type MachinesSettings,
  type MachinesStart,
  type MachinesWorld,
} from "./vm/loop.ts";
export { OPEN_POLICY, type Plan, plan, type PlanNode, type PlanPolicy, type PlanVm } from "./vm/planner.ts";
export { isOffWanted } from "./vm/power-device.ts";
export { whyNotOff } from "./vm/power-off.ts";
export {
  createStorageWatch,
  type SeenStorage,
  stepStorageWatch,
  STORAGE_LOOK_LIMIT_US,
  storagesGone,
  type StorageLook,
  type StorageWatchInput,
  type StorageWatchState,
} from "./vm/storage-watch.ts";
export { straysOf } from "./vm/survey.ts";
export { type RelocatorInput, stepRelocator } from "./vm/relocator.ts";
export {
  createRelocatorState,
  type Judgement,
  type RelocatorConfig,
  type RelocatorEffect,
  type RelocatorState,
} from "./vm/relocator-state.ts";
export { compareRecords, isGivenUp } from "./vm/words.ts";
export type {
  CopyFailure,
  CopyReport,
  PlacementName,
  VmInventory,
  VmOrder,
  VmRecord,
  VmReport,
  VmStatement,
} from "@quorate/contracts";
