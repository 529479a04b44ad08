import type {
  NodeId,
  RecordsDelta,
  RecordsRef,
  RecordsStatus,
  RecordsSync,
  RecordWrite,
} from "@quorate/contracts";
import type { RecordsTable } from "./table.ts";

/**
 * The cluster as this host's evaluator and configuration show it. The evaluator persists the term, so the term serves
 * as this host's commitment to ignore older masters.
 */
export interface RecordsCluster {
  readonly term: number;
  readonly isMaster: boolean;
  /** This host has lost its stored votes, so its term may be lower than one that it has acknowledged. */
  readonly isAmnesic: boolean;
  /** The hosts of the stored configuration, without the witness. */
  readonly hosts: readonly { readonly id: NodeId; readonly votes: number }[];
  /** A majority of all votes, the witness's included. */
  readonly quorumVotes: number;
  readonly hasWitness: boolean;
  readonly members: readonly NodeId[];
  /** The stored configuration is committed in this term, and no change of votes is in progress. */
  readonly isSettled: boolean;
}

/**
 * `unknown` means that the write is on the master's disk and may or may not be committed later. The other failures
 * changed nothing.
 */
export type WriteOutcome = "committed" | "conflict" | "not-master" | "no-quorum" | "disk" | "unknown";

export interface RecordsProposal {
  readonly id: number;
  readonly writes: readonly RecordWrite[];
  /** The write can wait for a quorum of hosts, and does not justify a barrier, which costs a config revision. */
  readonly isOptional: boolean;
  readonly deadlineUs: number;
  /** The id of the first request after the proposal arrived. Only answers from this one on prove a quorum for it. */
  readonly firstAsk: number;
}

export interface Peer {
  /** The id of the request that has not been answered yet. */
  readonly asking: number | null;
  /** The content of the last request. */
  readonly lastSent: Pick<RecordsSync, "ref" | "isCommitted"> | null;
  /** The id of the newest request that was answered, and the answer. */
  readonly answered: number;
  readonly status: RecordsStatus | null;
  readonly hasFailed: boolean;
  /** The host has answered a request without a status, as it does before it knows the term. */
  readonly hasRefused: boolean;
  /** When the last request ended. */
  readonly atUs: number;
}

/** The master's state for one term, within one process. */
export interface Leading {
  readonly term: number;
  readonly writer: string;
  peers: Readonly<Record<NodeId, Peer>>;
  /** Whether enough hosts have been read. Until then this host's table may lack committed writes. */
  isRead: boolean;
  /** No host that answered has records, and not all hosts can take part yet or the first table could not be written. */
  isUnused: boolean;
  isFetching: boolean;
  /** After a failed fetch, write or barrier, the next attempt waits until then. */
  retryAtUs: number;
  /** The newest table that is known to be committed. */
  committed: RecordsTable | null;
  waiting: readonly RecordsProposal[];
  /** The proposals that are in the stored table, which is not committed yet. */
  written: readonly RecordsProposal[];
  barrier: "none" | "asked" | "done";
}

/** The records on this host's disk. */
export interface StoredRecords extends Omit<RecordsStatus, "ref"> {
  readonly table: RecordsTable | null;
}

export interface RecordsState {
  readonly self: NodeId;
  /** An id that differs for every incarnation of the process. */
  readonly run: string;
  stored: StoredRecords;
  cluster: RecordsCluster | null;
  leading: Leading | null;
  nextAsk: number;
}

export type RecordsInput =
  | { kind: "tick" }
  | { kind: "cluster"; cluster: RecordsCluster }
  /** A request from the master, delivered after this host has tried to fetch the table that it names. */
  | { kind: "sync"; id: number; sync: RecordsSync }
  /** The answer to an `ask` effect. The status is null if the host did not answer or refused the request. */
  | { kind: "status"; node: NodeId; ask: number; status: RecordsStatus | null; isRefusal?: boolean }
  /** Changes from any host. The documents that they refer to are already on this disk. */
  | { kind: "delta"; delta: RecordsDelta }
  /** A `fetch` effect has ended, whether or not it delivered a `delta`. */
  | { kind: "fetch-ended" }
  /** `term` is the term in which the barrier's config revision was committed, or null if it was not. */
  | { kind: "barrier-ended"; ref: RecordsRef; term: number | null }
  | { kind: "propose"; id: number; writes: readonly RecordWrite[]; isOptional: boolean };

export type RecordsEffect =
  | { kind: "ask"; to: NodeId; ask: number; sync: RecordsSync }
  | { kind: "reply"; id: number; status: RecordsStatus | null }
  | { kind: "fetch"; from: NodeId }
  /** The shell commits a new config revision, which no host stores before it has these records. */
  | { kind: "barrier"; ref: RecordsRef }
  | { kind: "answer"; id: number; outcome: WriteOutcome }
  | { kind: "committed"; ref: RecordsRef };

/** Synchronous access to the disk. */
export interface RecordsDisk {
  /** Applies the delta durably and clears `isCommitted`. Returns false if nothing was written. */
  write(delta: RecordsDelta): boolean;
  /** Stores the flags. Losing them costs only time, so they need not be durable. */
  note(flags: Omit<RecordsStatus, "ref">): void;
}

export interface RecordsContext {
  readonly state: RecordsState;
  readonly disk: RecordsDisk;
  readonly nowUs: number;
  readonly effects: RecordsEffect[];
  wakeAtUs: number;
}

export function createRecordsState(self: NodeId, run: string, stored: StoredRecords): RecordsState {
  return { self, run, stored, cluster: null, leading: null, nextAsk: 1 };
}

export function statusOf({ stored: { table, isCommitted, isComplete } }: RecordsState): RecordsStatus {
  return { ref: table?.ref ?? null, isCommitted, isComplete };
}

/** Whether `atUs` is in the future. If so, it also schedules a wake-up for that instant. */
export function isBefore(context: RecordsContext, atUs: number): boolean {
  if (context.nowUs >= atUs) return false;
  context.wakeAtUs = Math.min(context.wakeAtUs, atUs);
  return true;
}

export function noteFlags({ state, disk }: RecordsContext, flags: Omit<RecordsStatus, "ref">): void {
  const { stored } = state;
  if (stored.isCommitted === flags.isCommitted && stored.isComplete === flags.isComplete) return;
  state.stored = { ...stored, ...flags };
  disk.note(flags);
}
