/** A host's copy of the committed cluster records, and the decisions that depend on it alone (ADR 51). */
import {
  type DesiredVm,
  DesiredVmSchema,
  givesUpFailover,
  type LeaseGrace,
  LeaseGraceSchema,
  type NodeId,
  type RecordEntry,
  type RecordsDelta,
  type RecordsRef,
  type RecordWrite,
  type Replication,
  ReplicationSchema,
  type StoredProofs,
  StoredProofsSchema,
  type VmId,
} from "@quorate/contracts";
import type { DesiredVms } from "../cluster/cluster-vms.ts";
import { desiredOf } from "../desired.ts";
import type { VmsLoop } from "../loop.ts";

/** A master retries quickly, because it starts no VM until it has read the records. */
const MASTER_RETRY_MS = 100;
const RETRY_MS = 2000;
const VM_PREFIX = "vm/";
const REPLICATION_PREFIX = "replication/";
const CATALOG_PREFIX = "snapshots/";
/**
 * Every new definition also writes this key, so two definitions that were not checked against each other cannot both
 * commit.
 */
const DEFINITIONS_KEY = "vm-definitions";
const GRACE_KEY = "lease-grace";
const PROOFS_KEY = "host-proofs";
const NO_VMS: DesiredVms = {};

/** A new entry, with the text of its definition if the cluster's records do not have that yet. */
export interface DesiredWrite {
  readonly desired: DesiredVm;
  readonly xml: string | null;
  /** The next record of the VM's replicated disks, if it changes with the definition. */
  readonly replication?: Replication;
}

/** A snapshot of the records' versions. A commit based on it fails if any key that it writes has changed since. */
export type RecordsBasis = ReadonlyMap<string, Omit<RecordEntry, "value">>;

export type CommitKind = "command" | "definition" | "upkeep";

/** The body of the request `records-commit`. */
export interface RecordsCommit {
  writes: RecordWrite[];
  texts: string[];
  isOptional: boolean;
}

export interface Mastership {
  readonly leader: NodeId | null;
  readonly term: number;
}

/** The answer to the request `records-read`. */
export interface RecordsAnswer {
  readonly term: number;
  readonly delta: RecordsDelta | null;
  readonly isUnsure?: boolean | undefined;
}

export interface RecordsUpdate {
  /** The entries with a new command. It is empty for the first read. */
  readonly news: readonly DesiredVm[];
  /** The entries that a later version has written. */
  readonly unreadable: readonly { key: string; error: unknown }[];
}

/** The entries of VMs are kept in the loop's view of the cluster, and everything else here. */
export class RecordsCache {
  readonly #loop: Pick<VmsLoop, "cluster" | "toMaster">;
  #entries: RecordsBasis = new Map();
  #replications: ReadonlyMap<string, Replication> = new Map();
  /** The keys whose newest value this version cannot read. */
  #unreadable: ReadonlyMap<string, true> = new Map();
  #ref: RecordsRef | null = null;

  constructor(loop: Pick<VmsLoop, "cluster" | "toMaster">) {
    this.#loop = loop;
  }

  /** The object is replaced after every answer, so that a reader can tell whether another answer has arrived before its own. */
  get ref(): RecordsRef | null {
    return this.#ref;
  }

  get desired(): DesiredVms {
    return this.#loop.cluster.desired?.vms ?? NO_VMS;
  }

  /** The map is replaced only when a replication record changes. */
  get replications(): ReadonlyMap<string, Replication> {
    return this.#replications;
  }

  get basis(): RecordsBasis {
    return this.#entries;
  }

  /** False until a master has sent the records. A new cluster has none until every host has answered its master. */
  get exist(): boolean {
    return this.#ref !== null;
  }

  /** True if this version cannot parse the VM's newest entry. `desired` then has an older entry of the VM, or none. */
  isUnreadable(vm: VmId): boolean {
    return this.#unreadable.has(VM_PREFIX + vm);
  }

  /** Whether the text of this definition is stored with the VM's entry. */
  hasDefinition(vm: VmId, digest: string): boolean {
    return this.#entries.get(VM_PREFIX + vm)?.documents.includes(digest) === true;
  }

  /** The digest of the `SnapshotCatalog` of the VM with this UUID, or null if none is known. */
  catalogOf(uuid: string): string | null {
    return this.#entries.get(CATALOG_PREFIX + uuid)?.documents[0] ?? null;
  }

  catalogCommitOf(
    basis: RecordsBasis,
    uuid: string,
    catalog: { digest: string; text: string },
  ): RecordsCommit {
    const write = writeOf(basis, CATALOG_PREFIX + uuid, null, [catalog.digest]);
    return { writes: [write], texts: [catalog.text], isOptional: false };
  }

  /** Whether the master's notice names a state other than the cached one. */
  lacks({ term, version }: RecordsRef): boolean {
    return version !== this.#ref?.version || term !== this.#ref.term;
  }

  /**
   * Makes a master's core wait for the records before it places VMs. Call it before the core gets its first quorum
   * status.
   */
  requireBeforePlacing(): void {
    this.#loop.toMaster({ kind: "desired", changed: [], isComplete: true, term: 0 });
  }

  /** Takes the answer to a read since `ref`. Returns null if it changes nothing. */
  take(answer: RecordsAnswer): RecordsUpdate | null {
    // A member that has not answered the master yet may have records, so the read must be repeated.
    if (answer.isUnsure === true) return null;
    const { delta, term } = answer;
    const knownTerm = this.#loop.cluster.desired?.term;
    // A master that does not know yet that it was replaced may lack its successor's commits.
    if (term < (knownTerm ?? 0)) return null;
    const isComplete = (delta?.since ?? null) === null;
    const changed = delta?.entries ?? [];
    const wasFollowing = this.#ref !== null;
    this.#ref = delta === null ? null : { ...delta.ref };
    if (!isComplete && changed.length === 0 && knownTerm === term) return null;
    const { vms, replications, grace, proofs, unreadable } = parseEntries(changed);
    const versions = changed.map(({ value: _value, ...entry }) => [entry.key, entry] as const);
    this.#entries = updated(isComplete ? new Map() : this.#entries, versions);
    this.#replications = updated(isComplete ? new Map() : this.#replications, replications);
    const failed = new Set(unreadable.map(({ key }) => key));
    const marks = changed.map(({ key }) => [key, failed.has(key) || null] as const);
    this.#unreadable = updated(isComplete ? new Map() : this.#unreadable, marks);
    const before = this.desired;
    const isNews = ({ record, serial }: DesiredVm) => serial > (desiredOf(before, record.vm)?.serial ?? 0);
    const news = wasFollowing ? vms.filter(isNews) : [];
    this.#loop.toMaster({ kind: "desired", changed: vms, grace, proofs, isComplete, term });
    return { news, unreadable };
  }

  /** Returns when to read again after a read has ended, or null to wait for the next master or commit. */
  afterRead({ leader, term }: Mastership, hasFailed: boolean): number | null {
    if (leader === null) return null;
    const { node, desired } = this.#loop.cluster;
    // A new master may commit the same state as its predecessor, and then no notice causes another read.
    if (!hasFailed && (desired?.term ?? term) >= term) return null;
    // A master never goes on without the records: the only command may be for a VM whose host is dead.
    return leader === node ? MASTER_RETRY_MS : RETRY_MS;
  }

  commitOf(basis: RecordsBasis, changes: readonly DesiredWrite[], kind: CommitKind): RecordsCommit {
    const writes = changes.flatMap(({ desired, xml, replication }) => {
      const { vm, definition, wanted } = desired.record;
      const storesDefinition = wanted !== "undefined" && (xml !== null || this.hasDefinition(vm, definition));
      const entry = writeOf(basis, VM_PREFIX + vm, desired, storesDefinition ? [definition] : []);
      return replication === undefined
        ? [entry]
        : [entry, writeOf(basis, REPLICATION_PREFIX + replication.id, replication)];
    });
    if (kind === "definition") writes.push(writeOf(basis, DEFINITIONS_KEY, null));
    // An operator or a stopping host waits for such a mark, so it is committed even if the quorum needs the witness.
    const isAwaited = changes.some(
      ({ desired: { record } }) =>
        givesUpFailover(record) &&
        record.unprotected?.revision !== desiredOf(this.desired, record.vm)?.record.unprotected?.revision,
    );
    const isOptional = kind === "upkeep" && !isAwaited;
    return { writes, texts: changes.flatMap(({ xml }) => xml ?? []), isOptional };
  }

  /**
   * Returns null unless the cached record has the epoch before this one. With `definition`, the commit also conflicts
   * with any new definition.
   */
  replicationCommitOf(record: Replication, kind: Exclude<CommitKind, "upkeep">): RecordsCommit | null {
    if (this.#replications.get(record.id)?.epoch !== record.epoch - 1) return null;
    const commit = this.commitOf(this.#entries, [], kind);
    return {
      ...commit,
      writes: [writeOf(this.#entries, REPLICATION_PREFIX + record.id, record), ...commit.writes],
    };
  }

  /** Returns null unless the cached record has the epoch before this one. */
  graceCommitOf(grace: LeaseGrace): RecordsCommit | null {
    if ((this.#loop.cluster.desired?.grace?.epoch ?? 0) !== grace.epoch - 1) return null;
    return { writes: [writeOf(this.#entries, GRACE_KEY, grace)], texts: [], isOptional: true };
  }

  /** Call it in the step that has decided on `proofs`, so that the commit fails if the cached value has been replaced. */
  proofsCommitOf(proofs: StoredProofs, isOptional: boolean): RecordsCommit {
    return { writes: [writeOf(this.#entries, PROOFS_KEY, proofs)], texts: [], isOptional };
  }
}

function parseEntries(entries: readonly RecordEntry[]) {
  const vms: DesiredVm[] = [];
  const replications: [string, Replication | null][] = [];
  const unreadable: { key: string; error: unknown }[] = [];
  let grace: LeaseGrace | null | undefined;
  let proofs: StoredProofs | undefined;
  for (const { key, value } of entries) {
    const id = key.startsWith(REPLICATION_PREFIX) ? key.slice(REPLICATION_PREFIX.length) : null;
    try {
      if (key.startsWith(VM_PREFIX)) vms.push(DesiredVmSchema.parse(JSON.parse(value)));
      else if (key === GRACE_KEY) grace = LeaseGraceSchema.parse(JSON.parse(value));
      else if (key === PROOFS_KEY) proofs = StoredProofsSchema.parse(JSON.parse(value));
      else if (id !== null) replications.push([id, ReplicationSchema.parse(JSON.parse(value))]);
    } catch (error) {
      unreadable.push({ key, error });
      // A record that cannot be read must not be overwritten from its predecessor.
      if (id !== null) replications.push([id, null]);
      if (key === GRACE_KEY) grace = null;
      if (key === PROOFS_KEY) proofs = {};
    }
  }
  return { vms, replications, grace, proofs, unreadable };
}

/** Returns a copy with the changes, where null deletes a key. Without changes it returns the same map. */
function updated<Value>(
  map: ReadonlyMap<string, Value>,
  changes: readonly (readonly [string, Value | null])[],
): ReadonlyMap<string, Value> {
  if (changes.length === 0) return map;
  const next = new Map(map);
  for (const [key, value] of changes) {
    if (value === null) next.delete(key);
    else next.set(key, value);
  }
  return next;
}

function writeOf(basis: RecordsBasis, key: string, value: unknown, documents: string[] = []): RecordWrite {
  return { key, value: JSON.stringify(value), documents, expected: basis.get(key)?.version ?? 0 };
}
