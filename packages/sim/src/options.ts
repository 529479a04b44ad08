import type { NodeId, StepRecorder } from "@quorate/contracts";
import type { FaultAction, Schedule } from "./schedule.ts";

/** The initial cluster. The schedule may add further nodes. */
export type ClusterSetup = {
  tokenMs: number;
  nodes: readonly { id: NodeId; prio: number; votes: number }[];
  rings: number;
  /** The id of the witness, which has a vote but is not a host. */
  witness?: NodeId;
  /** For two hosts with power devices: how long the second host waits before it fences the first. */
  headStartMs?: number;
  /**
   * No ring uses the interface of the cluster address. Network 0 carries only the address, and rings are numbered from
   * 1.
   */
  addressApart?: boolean;
  /** The cluster address has a gateway and a route. */
  routes?: boolean;
  /** `udp` is multicast, where one lost datagram may be lost for every receiver. */
  transport: "udp" | "udpu";
};

/** The cost of a run grows faster than the square of the number of nodes. */
export const MAX_NODES = 64;

/** Returns the step recorder for one incarnation of a core. Each process chooses the name of its core. */
export type RecorderOf = <State, Input>(core: string, node: NodeId) => StepRecorder<State, Input>;

export type RunOptions = {
  seed: number;
  /** The number of nodes, from 3 (the default) to MAX_NODES. `cluster` overrides it. */
  nodes?: number;
  tokenMs?: number;
  /** The lengths of the fault phase and of the healing phase after it. The defaults are 45 s and 15 s. */
  faultUs?: number;
  healUs?: number;
  /** The name of the generator that makes the schedule. By default the seed chooses one, and adds the workload. */
  generator?: string;
  /** A schedule to use instead of a generated one. */
  schedule?: Schedule;
  cluster?: ClusterSetup;
  /** Records the trace of the run. Without this, `RunResult.trace` is empty. */
  trace?: boolean;
  /** Freezes every sent message, so that code that modifies one throws. This is slow. */
  freeze?: boolean;
  recorderOf?: RecorderOf;
};

export type Invariant =
  | "INV-1"
  | "INV-2"
  | "INV-3"
  | "INV-4"
  | "INV-5"
  | "INV-6"
  | "INV-7"
  | "INV-9"
  | "INV-10"
  | "INV-11"
  | "INV-12"
  /** A guest is started without the writes since its snapshot. */
  | "LOST"
  | "LIVENESS"
  /** The simulated code threw an exception. */
  | "CRASH";

export type Violate = (invariant: Invariant, message: string) => void;

export type Violation = {
  invariant: Invariant;
  /** Real time since the start of the run. */
  atUs: number;
  message: string;
  /** A description of each host at that instant. */
  world: string[];
};

export type RunResult = {
  seed: number;
  generator: string;
  cluster: ClusterSetup;
  schedule: Schedule;
  /** The run stops after the event that caused the first violation. */
  violations: Violation[];
  /** How often each known hole of docs/protocol.md occurred. These are not violations. */
  holes: Record<string, number>;
  /** The number of faults that took effect, by kind. */
  faults: Record<string, number>;
  skipped: FaultAction[];
  simulatedUs: number;
  events: number;
  elections: number;
  /**
   * The time from the end of the fault phase until one node held the address, and until the cluster had settled. Null
   * means never.
   */
  holderAfterUs: number | null;
  settledAfterUs: number | null;
  /** A hash that is equal for identical runs, whether or not they are traced. */
  digest: string;
  trace: string[];
};
