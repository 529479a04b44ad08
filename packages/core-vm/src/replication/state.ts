/** The state of the core that manages this host's copies of replicated disks (ADR 57). */
import type { CopyReport, DiskCopy, DiskState, NodeId, Replication } from "@quorate/contracts";
import {
  copyEach,
  emptyStepLedger,
  type OrderedStep,
  type StepContext,
  type StepError,
  type StepLedger,
} from "@quorate/core-step";

/** A copy as an inspection of this host finds it. Each disk state is the weakest of its volumes. */
export interface SeenCopy {
  replication: string;
  copy: string;
  vmNumber: number;
  /** The epoch with which the copy was created, last connected or last went on alone. It is on disk. */
  epoch: number;
  /** Whether DRBD has the resource. It has none after a reboot. */
  isUp: boolean;
  isPrimary: boolean;
  /** DRBD holds back all I/O, or `resume` has not yet reached every disk. */
  isSuspended: boolean;
  disk: DiskState;
  connection: CopyReport["connection"];
  /** What DRBD knows of the other copy. It is null unless they are connected. */
  peer: { isPrimary: boolean; disk: DiskState } | null;
  /** DRBD takes the other copy for outdated. It remembers this without a connection, and across a reboot. */
  isPeerOutdated: boolean;
  resync: "source" | "target" | null;
  percent?: number;
  /** Ends with a reboot, an attach, and the start of a resync to this copy. */
  stamp: string | null;
  /**
   * The stamp that this secondary had when its host shut down, after a disconnect and a flush. It is on disk, and ends
   * with the steps `connect`, `disconnect` and `mark-alone`.
   */
  savedStamp: string | null;
  /** The copy was committed as the only current one, and has not connected since. It is on disk. */
  isAlone: boolean;
  allowsTwoPrimaries: boolean;
  /** DRBD has ignored a failed flush, and sends no more. A reboot ends this. */
  hasFailedFlush: boolean;
  /** The copy may lack writes that no bitmap records. It follows from `hasFailedFlush`, or from a mark on disk. */
  isSuspect: boolean;
  /** DRBD's bitmap lists blocks in which the copies may differ. Equal generation ids keep it from resyncing them. */
  hasDifferences: boolean;
}

/**
 * An operation for the shell. It answers each exactly once, when the operation can no longer take effect.
 *
 * When a primary reaches no up-to-date disk, the shell's pri-on-incon-degr handler drops the connection and kills the
 * VM's processes. DRBD might otherwise reconnect by itself to a copy that lacks writes, and take that for the newer one.
 */
export type ReplicationStep =
  /** Lists this host's copies. It begins only when no step of an earlier incarnation can still take effect. */
  | { kind: "inspect" }
  /** Stores `record` if `before` is the committed one. After a failure it may still be stored, at any later time. */
  | { kind: "commit"; id: string; before: Replication; record: Replication }
  /** Creates the metadata, atomically. A source becomes up to date and alone, any other copy inconsistent. */
  | { kind: "create"; id: string; record: Replication; copy: DiskCopy }
  /**
   * Removes the stamp, brings the resource up if it is down, and attaches the disks. It does not connect. A disk gets a
   * resync of every block if its last resync was interrupted, or if it is suspect while the VM runs on the peer's. One
   * that was attached before has failed, and becomes suspect.
   */
  | { kind: "attach"; id: string; record: Replication; copy: DiskCopy }
  /** It flushes first. A disk that fails to becomes suspect, and is detached if the VM can go on with the peer's. */
  | { kind: "set-stamp"; id: string; isPeerCurrent: boolean }
  /** It also stores `isSuspect` if a disk has failed, because that may have lost its cache. */
  | { kind: "clear-stamp"; id: string }
  /** Stores `isSuspect`, removes the stamp, and makes DRBD flush again. */
  | { kind: "mark-suspect"; id: string }
  /**
   * Starts a resync of every block, to or from those of this copy's disks that are suspect or have differences. Then
   * it clears `isSuspect`. It fails unless the copies are in sync.
   */
  | { kind: "invalidate" | "invalidate-peer"; id: string }
  /**
   * Stores the record's epoch, clears `isAlone` and `allowsTwoPrimaries`, then connects. With `discards`, this copy
   * loses a split brain. It fails on a primary whose disk is not up to date, because the handler may already have run.
   */
  | { kind: "connect"; id: string; record: Replication; discards: boolean }
  /** Drops the connection without telling the peer, and clears `isAlone`. */
  | { kind: "disconnect"; id: string }
  /**
   * Stores `epoch` and `isAlone`. From then on DRBD's fence-peer handler succeeds; otherwise it fails. A secondary that
   * takes the other disk for inconsistent first runs `new-current-uuid`. If it has missed the end of a resync, its
   * promotion starts no generation, and DRBD could later take the other copy for the newer one. It fails unless the copy
   * is standalone and has its disks. While the mark exists, an administrator's `drbdadm connect` is refused.
   */
  | { kind: "mark-alone"; id: string; epoch: number }
  /** Lets suspended I/O continue, which acknowledges the writes that were held back. */
  | { kind: "resume"; id: string }
  /** It fails if a disk or a flush has failed since the inspection. */
  | { kind: "promote"; id: string }
  /** Keeps new processes from opening the disks. If I/O is suspended, it kills the VM's processes and then resumes. */
  | { kind: "demote"; id: string; vmNumber: number }
  | { kind: "two-primaries"; id: string; isAllowed: boolean }
  /** Takes a secondary's resource down, without telling the peer. */
  | { kind: "down"; id: string }
  /** Deletes the metadata of a resource that is down and, with `deletesData`, the files that Quorate created. */
  | { kind: "remove"; id: string; deletesData: boolean; why: string };

export type CopyStep = Exclude<ReplicationStep, { kind: "inspect" }>;

export type ReplicationOutcome =
  | { kind: "done" }
  | { kind: "failed"; error: StepError }
  /** Another commit came first. The shell then delivers the committed record, even if it has done so before. */
  | { kind: "conflict" }
  | { kind: "seen"; copies: SeenCopy[] };

/**
 * What this host's VM core does with the disks.
 * - `owner`: an instance exists or is being started, under a confirmed placement and a valid lease.
 * - `unconfirmed`: an instance exists, but the master may have given the VM to another host, or is about to.
 * - `outgoing`: the owner's instance is the source of a live migration that may still complete. Its I/O waits while
 *   the copies are not connected, so the VM core must then cancel the migration.
 * - `incoming`: the instance is the target of a live migration that is not complete.
 * - `direct`: an instance was started from a definition without this replication, so it bypasses DRBD.
 * - `switching`: such an instance is about to be switched to the DRBD devices while it runs, or is being switched.
 * - `none`: there is no instance, or it is being destroyed.
 */
export type DiskUse = "owner" | "unconfirmed" | "outgoing" | "incoming" | "direct" | "switching" | "none";

export interface CopyFacts {
  id: string;
  record: Replication | null;
  /** Null if this host has no copy. */
  seen: SeenCopy | null;
  /**
   * `fresh`: `seen` is from an inspection that began after the last step, and after the last change of the record, the
   * use and the peer's stamp. `inspecting`: that holds for the inspection in flight.
   */
  freshness: "stale" | "inspecting" | "fresh";
  /** Null until the VM core has inspected its instances. */
  use: DiskUse | null;
  /** The epoch in which this incarnation committed the copy as the only current one. Null once it connects. */
  aloneIn: number | null;
  /** A commit of this incarnation has succeeded, so `record` is not from before its start. */
  hasCommitted: boolean;
  /** The earliest times for the next attempts. */
  attachAtUs: number;
  connectAtUs: number;
  aloneAtUs: number;
}

export interface PeerCopy extends CopyReport {
  /** Its host is about to go down and take the quorum away, while this host stays. */
  goesDown: boolean;
}

export interface ReplicationConfig {
  node: NodeId;
  tokenUs: number;
}

export interface ReplicationState extends StepLedger<ReplicationStep> {
  config: ReplicationConfig;
  copies: Record<string, CopyFacts>;
  /** The copy reports of the other hosts in the view, by node and replication. */
  peers: Readonly<Record<NodeId, Readonly<Record<string, PeerCopy>>>>;
  /** When the next inspection is due. */
  inspectAtUs: number;
  hasInspected: boolean;
}

export type ReplicationContext = StepContext<ReplicationState, OrderedStep<ReplicationStep>>;

export function createReplicationState(config: ReplicationConfig): ReplicationState {
  return { config, copies: {}, peers: {}, inspectAtUs: 0, hasInspected: false, ...emptyStepLedger() };
}

/** Clones the parts that a step modifies in place. */
export function cloneReplicationState(state: ReplicationState): ReplicationState {
  const { operations, failedSteps, copies } = state;
  return {
    ...state,
    operations: copyEach(operations),
    failedSteps: { ...failedSteps },
    copies: copyEach(copies),
  };
}

export function factsOf(state: ReplicationState, id: string): CopyFacts {
  state.copies[id] ??= {
    id,
    record: null,
    seen: null,
    freshness: "stale",
    use: null,
    aloneIn: null,
    hasCommitted: false,
    attachAtUs: 0,
    connectAtUs: 0,
    aloneAtUs: 0,
  };
  return state.copies[id];
}

/** All steps on one copy share this key, so they never overlap. */
export function keyOf(id: string): string {
  return `replication:${id}`;
}
