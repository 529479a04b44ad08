import type {
  NodeId,
  RecordsDelta,
  RecordsRef,
  RecordsStatus,
  RecordsSync,
  RecordWrite,
} from "@quorate/contracts";
import type { RecordsTable } from "./table.ts";

/** What this host's evaluator and configuration say. The evaluator has the term on disk, so it serves as the promise. */
export interface RecordsCluster {
  readonly term: number;
  readonly isMaster: boolean;
  /** This host has lost its votes, so its term may be lower than one that it promised. */
  readonly isAmnesic: boolean;
  /** The hosts of the stored configuration. The witness is not one. */
  readonly hosts: readonly { readonly id: NodeId; readonly votes: number }[];
  /** A majority of all votes, the witness's included. */
  readonly quorumVotes: number;
  readonly hasWitness: boolean;
  readonly members: readonly NodeId[];
  /** The stored configuration is committed in this term, and no change of votes is in progress. */
  readonly isSettled: boolean;
}

/** `unknown`: the write is on the master's disk, and may or may not be committed later. All others changed nothing. */
export type WriteOutcome = "committed" | "conflict" | "not-master" | "no-quorum" | "disk" | "unknown";

export interface RecordsProposal {
  readonly id: number;
  readonly writes: readonly RecordWrite[];
  /** It can wait for a quorum of hosts, and is not worth a version of the configuration. */
  readonly isOptional: boolean;
  readonly deadlineUs: number;
  /** Only answers to this request and later ones show that a quorum was there when the proposal came. */
  readonly firstAsk: number;
}

export interface Peer {
  /** The request that is not answered yet. */
  readonly asking: number | null;
  /** What the last request said. */
  readonly said: Pick<RecordsSync, "ref" | "isCommitted"> | null;
  /** The newest request that was answered, and the answer. */
  readonly answered: number;
  readonly status: RecordsStatus | null;
  readonly hasFailed: boolean;
  /** When the last request ended. */
  readonly atUs: number;
}

/** One term as master, in one run of the process. */
export interface Leading {
  readonly term: number;
  readonly writer: string;
  peers: Readonly<Record<NodeId, Peer>>;
  /** Until enough hosts are read, this host's table may lack committed writes. */
  isRead: boolean;
  /** No host that answered has records, and not all hosts can take part yet. */
  isUnused: boolean;
  isFetching: boolean;
  /** After a failed fetch, write or barrier, the next attempt waits until then. */
  retryAtUs: number;
  /** The newest table that is known to be committed. */
  committed: RecordsTable | null;
  waiting: readonly RecordsProposal[];
  /** Those that the stored, uncommitted table contains. */
  written: readonly RecordsProposal[];
  barrier: "none" | "asked" | "done";
}

/** What is on this host's disk. */
export interface StoredRecords extends Omit<RecordsStatus, "ref"> {
  readonly table: RecordsTable | null;
}

export interface RecordsState {
  readonly self: NodeId;
  /** Different for every run of the process. */
  readonly run: string;
  stored: StoredRecords;
  cluster: RecordsCluster | null;
  leading: Leading | null;
  nextAsk: number;
}

export type RecordsInput =
  | { kind: "tick" }
  | { kind: "cluster"; cluster: RecordsCluster }
  /** The master's request, after this host has tried to fetch the state that it names. */
  | { kind: "sync"; id: number; sync: RecordsSync }
  /** The answer to `ask`. Null: there was none, or the host is in another term. */
  | { kind: "status"; node: NodeId; ask: number; status: RecordsStatus | null }
  /** From any host, with its documents on this disk already. */
  | { kind: "delta"; delta: RecordsDelta }
  /** The effect `fetch` has ended, with or without a `delta` before. */
  | { kind: "fetch-ended" }
  /** `term`: in which the new version of the configuration was committed. Null: it was not. */
  | { kind: "barrier-ended"; ref: RecordsRef; term: number | null }
  | { kind: "propose"; id: number; writes: readonly RecordWrite[]; isOptional: boolean };

export type RecordsEffect =
  | { kind: "ask"; to: NodeId; ask: number; sync: RecordsSync }
  | { kind: "reply"; id: number; status: RecordsStatus | null }
  | { kind: "fetch"; from: NodeId }
  /** Commit a new version of the configuration. No host stores that before it has these records. */
  | { kind: "barrier"; ref: RecordsRef }
  | { kind: "answer"; id: number; outcome: WriteOutcome }
  | { kind: "committed"; ref: RecordsRef };

/** The disk, which answers at once. */
export interface RecordsDisk {
  /** Applies the delta durably and clears `isCommitted`. False: nothing was written. */
  write(delta: RecordsDelta): boolean;
  /** Losing these flags costs only time, so they need not be durable. */
  note(flags: Omit<RecordsStatus, "ref">): void;
}

export interface RecordsTurn {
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

/** Whether `atUs` is still to come. If so, the core is woken then. */
export function isBefore(turn: RecordsTurn, atUs: number): boolean {
  if (turn.nowUs >= atUs) return false;
  turn.wakeAtUs = Math.min(turn.wakeAtUs, atUs);
  return true;
}

export function noteFlags({ state, disk }: RecordsTurn, flags: Omit<RecordsStatus, "ref">): void {
  const { stored } = state;
  if (stored.isCommitted === flags.isCommitted && stored.isComplete === flags.isComplete) return;
  state.stored = { ...stored, ...flags };
  disk.note(flags);
}
