export { type FailoverConfig, failoverConfigOf } from "./config.ts";
export type { Extendable, Extension, ExtensionPort } from "@quorate/core-step";
export { GateExtender, type GateKind } from "./extender.ts";
export { type FailoverInput, isTakenDown, step } from "./failover.ts";
export { evaluateGrant } from "./grant.ts";
export { FailoverLoop, type FailoverDeps } from "./loop.ts";
export { warmUpTakeOvers } from "./warm-up.ts";
export { createFailoverState, type FailoverEvent, type FailoverState } from "./state.ts";
export {
  compareGrantNames,
  type FileName,
  type FileState,
  type GrantName,
  type Step,
  type StepOutcome,
} from "./step.ts";
