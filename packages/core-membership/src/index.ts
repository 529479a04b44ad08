export { type MembershipConfig, membershipConfigOf } from "./configuration.ts";
export type {
  Envelope,
  Hears,
  Heartbeat,
  Observation,
  Observed,
  ShortHeartbeats,
  WitnessNote,
} from "./heartbeat.ts";
export { INCARNATION_MAX, nextIncarnation } from "./incarnation.ts";
export { isFlapping } from "./failure-detector.ts";
export { type KeyKnowledge, nextKeys } from "./key-plan.ts";
export type { MembershipEffect } from "./context.ts";
export { MembershipLoop, type MembershipNotice, type MembershipDeps } from "./loop.ts";
export { peersMessage } from "./publish.ts";
export { evaluateProbe } from "./probes.ts";
export { evaluateEnvelope } from "./receive.ts";
export { withOwnPart } from "./short-heartbeats.ts";
export { COUNTER_NAMES, type CounterName, type MembershipState, type PeerRecord } from "./state.ts";
export { type MembershipInput, type StartOptions, startMembership, stepMembership } from "./step.ts";
export { type Timing, timingOf } from "./timing.ts";
