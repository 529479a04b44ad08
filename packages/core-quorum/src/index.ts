export { type BootState, withBootState } from "./health.ts";
export { isSilenceProved, needsInboxBarrier } from "./inbox.ts";
export { QuorumLoop, type QuorumDeps } from "./loop.ts";
export { buildQuorumMessage, roleOf } from "./outgoing.ts";
export { compareRank, countVotes, isQuorum, quorumValue, sameElectorate } from "./quorum.ts";
export { warmUpHandOvers } from "./warm-up.ts";
export {
  amnesicState,
  type HostProblem,
  initialState,
  type QuorumEffect,
  type QuorumInput,
  type QuorumLoopInput,
  type QuorumState,
  startQuorum,
} from "./state.ts";
export { stepQuorum } from "./step.ts";
export { type Timing, timingOf } from "./timing.ts";
export { DISK_SETTLE_US } from "./saturated-disks.ts";
