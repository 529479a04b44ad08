import type {
  Problem,
  VoterStateName,
  ConfigRef,
  HeardShortMessage,
  Network,
  NodeId,
  Peer,
  PeerState,
  Reason,
  VoterStateMessage,
} from "@quorate/contracts";
import type { MembershipConfig } from "./configuration.ts";
import type { Hears, Observation, Observed, RingRest, WitnessNote } from "./heartbeat.ts";
import type { OwnHealth } from "./own-health.ts";
import type { ReplayWindow } from "./replay-window.ts";

/** An instant, with the total stall time of this node's loop up to then (`OwnHealth.blindUs`). */
export interface Instant {
  readonly atUs: number;
  readonly blindUs: number;
}

/** Both directions between this node and a peer on one ring. */
export interface LinkState {
  readonly ring: number;
  /** When the peer's newest datagram arrived on this ring. */
  readonly heard: Instant | null;
  /** The latest instant at which the peer reports to have heard this node's current incarnation on this ring. */
  readonly confirmed: Instant | null;
  readonly window: ReplayWindow;
  /** Whether the link was last reported as working in both directions. */
  readonly up: boolean;
}

/** The probes received from a peer on a network without a ring. */
export interface ProbeState {
  readonly device: string;
  readonly heard: Instant;
  readonly window: ReplayWindow;
}

export interface PeerRecord {
  readonly node: NodeId;
  readonly state: PeerState;
  readonly sinceUs: number;
  readonly reason: Reason;
  /** When this node began to expect the peer, or when the peer restarted or came back. */
  readonly watched: Instant;
  /** Since when the peer has not been joined. Null while it is joined. */
  readonly notJoinedSinceUs: number | null;
  readonly incarnation: number | null;
  readonly bootId: string | null;
  readonly lastHeardUs: number | null;
  /** This incarnation's goodbye has arrived, so any further datagram from it is a late one. */
  readonly sentGoodbye: boolean;
  /** The name of the newest voter state that was passed on to the evaluator. */
  readonly newestVoterState: VoterStateName | null;
  readonly config: ConfigRef | null;
  /** Which nodes the peer last reported to hear. It is used for reach and for hints in reasons. */
  readonly hears: readonly Hears[];
  /** Completes `hears` after a short heartbeat. */
  readonly hearsRest: readonly RingRest[];
  readonly readsShort: boolean;
  /** How the peer observes each network. Empty when it does not report that. */
  readonly observes: readonly Observation[];
  readonly observesSinceUs: number;
  /** The peer's probes on networks without a ring. */
  readonly probes: readonly ProbeState[];
  /** The instants within the last 60 T at which the peer stopped being joined, newest last. */
  readonly losses: readonly number[];
  /** The last refused datagram that claimed to come from this peer. It is unauthenticated, so it is only a hint. */
  readonly refused: { readonly code: string; readonly atUs: number } | null;
  /** Sorted by ring. */
  readonly links: readonly LinkState[];
  /** What was last published about the peer to the other services. */
  readonly published: Peer | null;
}

/** A partition that this node has seen since `sinceUs`, and that has not lasted long enough to be reported. */
export interface PendingPartition {
  readonly device: string;
  readonly sinceUs: number;
}

export type HeardShort = HeardShortMessage["heard"][number];

/** A token bucket that limits bursts of heartbeats. */
export interface SendBudget {
  readonly tokens: number;
  readonly filledAtUs: number;
}

export interface MembershipState {
  readonly self: NodeId;
  readonly bootId: string;
  readonly incarnation: number;
  readonly config: MembershipConfig;
  readonly health: OwnHealth;
  /** Sorted by node. */
  readonly peers: readonly PeerRecord[];
  /** How this node observes each network. */
  readonly observes: readonly Observed[];
  readonly observesSinceUs: number;
  /** Which hosts reach each other on each network, and the partitions that are not reported yet. */
  readonly networks: readonly Network[];
  readonly pendingPartitions: readonly PendingPartition[];
  /** Set while only heartbeats on ring 0 count (ADR 95). */
  readonly isWithdrawn?: boolean;
  /** The revision that the local evaluator reports as stored. */
  readonly storedConfig: ConfigRef | null;
  /**
   * The excerpt for the witness, and since when it is known. Null without a witness, or before the configuration is
   * known.
   */
  readonly witnessNote: (WitnessNote & { readonly sinceUs: number }) | null;
  /** A voter state that is waiting for the send budget. Only the newest is kept. */
  readonly waitingVoterState: VoterStateMessage | null;
  readonly newestOwnVoterState: VoterStateName | null;
  /** When the local evaluator's newest voter state arrived, and whether it shows this node as leaving. */
  readonly lastVoterStateUs: number | null;
  readonly isEvaluatorLeaving: boolean;
  /** The short voter states that have not been passed on to the evaluator yet, oldest first. */
  readonly batch: readonly HeardShort[];
  readonly lastSentUs: number;
  readonly lastProbedUs: number;
  readonly lastPublishedUs: number;
  readonly budget: SendBudget;
  /** The instants within the last 60 T at which this node raised its incarnation. */
  readonly raises: readonly number[];
  /** A fault of this node's sockets, which is added to the reason of every silent peer. Null when there is none. */
  readonly ownProblem: Reason | null;
  /** Set while another host uses this node's id. */
  readonly identityProblem: Problem | null;
  readonly leaving: boolean;
  readonly counters: Counters;
}

export const COUNTER_NAMES = [
  "heartbeats_sent",
  "heartbeats_accepted",
  "heartbeats_accepted_short",
  "ballots_sent",
  "ballots_heard",
  "ballots_repeated",
  "ballots_dropped_stale",
  "ballots_refused",
  "sends_delayed",
  "peer_restarts",
  "probes_heard",
  "refused_after_goodbye",
  "refused_boot_mismatch",
  "refused_own_node",
  "refused_replayed",
  "refused_stale_incarnation",
  "refused_unknown_node",
  "refused_unknown_ring",
  "incarnation_lifted",
  "loop_late",
  "routes_broken",
  "transitions",
] as const;
export type CounterName = (typeof COUNTER_NAMES)[number];
export type Counters = Readonly<Record<CounterName, number>>;

export function noCounters(): Counters {
  return Object.fromEntries(COUNTER_NAMES.map((name) => [name, 0])) as Record<CounterName, number>;
}
