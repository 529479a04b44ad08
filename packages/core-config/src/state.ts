import type {
  ClusterConfig,
  ConfigRef,
  ErrorCode,
  NodeId,
  PeersMessage,
  QuorumMessage,
  ReceivedReason,
} from "@quorate/contracts";
import type { StoredRevision } from "./revisions.ts";

/** The revision that a peer's heartbeats report as stored. */
export interface Hint {
  readonly node: NodeId;
  readonly ref: ConfigRef;
}

export interface Proposal {
  /** Identifies the request to the shell. It is unique within a process. */
  readonly id: number;
  readonly base: ConfigRef;
  readonly text: string;
  readonly reason: ReceivedReason;
  /** The proposal was forwarded by another node's config-distributor, and must not be forwarded again. */
  readonly forwarded: boolean;
  /** Creates a new version even if the text is unchanged. */
  readonly renews?: boolean;
  readonly deadlineUs: number;
}

/** A proposal whose revision has been created. Its `version` and `digest` identify it through every restamp. */
export interface ProposalInFlight {
  readonly id: number;
  readonly ref: ConfigRef;
  readonly deadlineUs: number;
}

export interface Fetching {
  readonly attempt: number;
  readonly from: NodeId;
  readonly term: number;
  /** When the fetch began. */
  readonly sinceUs: number;
  /** Set when the fetch restores a revision that the disk has lost. Only exactly this content is accepted. */
  readonly repairing: ConfigRef | null;
  /** The fetch goes to any peer, because no master is known and the local node list may not name the current one. */
  readonly leaderless: boolean;
}

/** This node is master, and may still lack committed VM records that other hosts have. */
export interface UnreadRecords {
  /** Silent hosts that may be removed all the same, because the reading cannot end while they are listed. */
  readonly removable: readonly NodeId[];
}

export interface ConfigStoreState {
  readonly self: NodeId;
  /** The newest revision that is durable on this node. */
  readonly stored: StoredRevision;
  readonly config: ClusterConfig;
  /** The newest status from this node's evaluator. Read it through `freshQuorum`, which discards an old one. */
  readonly quorum: QuorumMessage | null;
  /** Sorted by node. */
  readonly hints: readonly Hint[];
  /** The peers with which ring 0 works in both directions. */
  readonly joinedOnRing0: readonly NodeId[];
  /** Since when no master has been known. Null while one is. */
  readonly leaderlessSinceUs: number | null;
  /**
   * This process saw the current mastership begin, and has not restamped for it yet. Raising the term or
   * restarting does not set it.
   */
  readonly mastershipIsNew: boolean;
  /** A new master does not restamp its revision before this instant. */
  readonly stampNotBeforeUs: number;
  readonly persisting: StoredRevision | null;
  /** An earlier attempt to write `persisting` may have left it on disk. */
  readonly persistingMayExist: boolean;
  /** A revision whose write may or may not have succeeded. No other content may take its (term, version). */
  readonly persistAgain: StoredRevision | null;
  readonly persistNotBeforeUs: number;
  readonly storeProblem: ReceivedReason | null;
  readonly fetching: Fetching | null;
  readonly fetchFailures: number;
  readonly fetchNotBeforeUs: number;
  readonly nextAttempt: number;
  /** The newest revision that was refused, and why. */
  readonly refused: {
    readonly ref: ConfigRef;
    readonly reason: ReceivedReason;
    readonly untilUs: number;
  } | null;
  /** The waiting proposals, oldest first, at most `PROPOSALS_MAX`. */
  readonly proposals: readonly Proposal[];
  readonly inFlight: ProposalInFlight | null;
  readonly unreadRecords: UnreadRecords | null;
  readonly readmissions: { readonly inARow: number; readonly notBeforeUs: number };
  /** The newest committed ref that has been considered for a `committed` event. */
  readonly lastCommitted: ConfigRef | null;
  readonly announcedAtUs: number;
}

export type ConfigStoreInput =
  | { readonly kind: "tick" }
  | { readonly kind: "quorum"; readonly message: QuorumMessage }
  | { readonly kind: "peers"; readonly message: PeersMessage }
  | { readonly kind: "records"; readonly unread: UnreadRecords | null }
  | {
      readonly kind: "fetched";
      readonly attempt: number;
      readonly ref: ConfigRef;
      readonly text: string;
      readonly reason: ReceivedReason;
    }
  | {
      readonly kind: "fetch-failed";
      readonly attempt: number;
      readonly reason: ReceivedReason;
    }
  | { readonly kind: "persisted"; readonly ref: ConfigRef }
  | {
      readonly kind: "persist-failed";
      readonly ref: ConfigRef;
      /** False when the revision may be on disk and be read after a restart. */
      readonly surelyAbsent: boolean;
      readonly reason: ReceivedReason;
    }
  | ({ readonly kind: "propose" } & Omit<Proposal, "deadlineUs">);

export type ProposalResult =
  | { readonly ok: true; readonly ref: ConfigRef }
  | { readonly ok: false; readonly code: ErrorCode; readonly message: string; readonly hint: string };

export type ConfigStoreEffect =
  /**
   * The shell makes the revision durable and then reports `persisted`. Until then it must not be announced or served.
   */
  | { readonly kind: "persist"; readonly revision: StoredRevision }
  /** The shell publishes `local.stored` and `local.config`. */
  | { readonly kind: "announce"; readonly revision: StoredRevision }
  | {
      readonly kind: "fetch";
      readonly attempt: number;
      readonly from: NodeId;
      readonly term: number;
      readonly ref: ConfigRef;
    }
  | { readonly kind: "forward"; readonly id: number; readonly to: NodeId; readonly proposal: Proposal }
  | { readonly kind: "answer"; readonly id: number; readonly result: ProposalResult }
  | { readonly kind: "event"; readonly event: ConfigStoreEvent; readonly reason: ReceivedReason };

export type ConfigStoreEvent =
  | { readonly type: "proposed"; readonly old: ConfigRef; readonly new: ConfigRef }
  | {
      readonly type: "stored";
      readonly old: ConfigRef;
      readonly new: ConfigRef;
      readonly from: NodeId | null;
    }
  | { readonly type: "committed"; readonly old: ConfigRef | null; readonly new: ConfigRef }
  | { readonly type: "rejected"; readonly ref: ConfigRef; readonly from: NodeId | null }
  | { readonly type: "store-failed"; readonly ref: ConfigRef }
  | { readonly type: "store-recovered"; readonly ref: ConfigRef };

export const PROPOSALS_MAX = 16;
/** A proposal is answered within this time, whether or not it was committed. */
export const PROPOSAL_LIMIT_US = 5_000_000;
/**
 * A new revision is announced at once, and again when the bus reconnects. This repetition covers any remaining loss.
 */
export const ANNOUNCE_EVERY_US = 3_000_000;
export const PERSIST_RETRY_US = 1_000_000;
/** A refused revision is tried again after this time, because the cause may have been repaired. */
export const REFUSED_FOR_US = 30_000_000;
/** The shell times every fetch out sooner. This limit only covers a lost callback. */
export const FETCH_LIMIT_US = 5_000_000;
export const READMISSION_PAUSE_US = 5_000_000;
/** How long no master must be known before a newer revision is fetched from any peer: in tokens, and as a minimum. */
export const LEADERLESS_TOKENS = 3;
export const LEADERLESS_LEAST_US = 3_000_000;
const FETCH_RETRY_MIN_US = 200_000;
const FETCH_RETRY_MAX_US = 1_000_000;

export function fetchRetryUs(failures: number): number {
  return Math.min(FETCH_RETRY_MAX_US, FETCH_RETRY_MIN_US * 2 ** Math.min(failures, 8));
}

export function createConfigStore(
  self: NodeId,
  stored: StoredRevision,
  config: ClusterConfig,
): ConfigStoreState {
  return {
    self,
    stored,
    config,
    quorum: null,
    hints: [],
    joinedOnRing0: [],
    leaderlessSinceUs: null,
    mastershipIsNew: false,
    stampNotBeforeUs: 0,
    persisting: null,
    persistingMayExist: false,
    persistAgain: null,
    persistNotBeforeUs: Number.NEGATIVE_INFINITY,
    storeProblem: null,
    fetching: null,
    fetchFailures: 0,
    fetchNotBeforeUs: Number.NEGATIVE_INFINITY,
    nextAttempt: 1,
    refused: null,
    proposals: [],
    inFlight: null,
    unreadRecords: null,
    readmissions: { inARow: 0, notBeforeUs: Number.NEGATIVE_INFINITY },
    lastCommitted: null,
    announcedAtUs: Number.NEGATIVE_INFINITY,
  };
}
