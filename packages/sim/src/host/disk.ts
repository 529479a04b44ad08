import type { EvaluatorState, NodeId, VmInventory, VmRecord } from "@quorate/contracts";
import type { FileName, FileState, GrantName } from "@quorate/core-failover";
import type { StoredRecords, StoredRevision } from "@quorate/core-config";
import type { BootState } from "@quorate/core-quorum";
import type { BaselineFacts } from "@quorate/core-vm";
import type { Random } from "../random.ts";

const WRITE_MIN_US = 500;
const WRITE_MAX_US = 3000;

export const NO_RECORDS: StoredRecords = { table: null, isCommitted: false, isComplete: false };

/** The durable contents of a host's state directory. Each file is replaced atomically, with fsync. */
export class Disk {
  /** Null if the file is missing or corrupt. The evaluator then starts as amnesic. */
  evaluator: EvaluatorState | null;
  incarnation: number | null = null;
  revision: StoredRevision;
  /**
   * This host's VM records, its replicas of the other hosts' records, and the incarnation of the actuator that stores
   * them.
   */
  vmInventory: VmInventory = { records: [] };
  readonly vmReplica = new Map<NodeId, readonly VmRecord[]>();
  vmIncarnation = 0;
  /** libvirt's persistent definitions by name, and for each saved state the execution whose memory it has. */
  readonly definitions = new Map<string, string>();
  readonly savedStates = new Map<string, number>();
  /** By UUID. */
  readonly baselines = new Map<string, BaselineFacts>();
  /** This host's copy of the cluster's records. */
  records = NO_RECORDS;
  isFull = false;
  /** The maximum extra duration of a write. */
  slowUpToUs = 0;
  private readonly random: Random;

  constructor(random: Random, evaluator: EvaluatorState, revision: StoredRevision) {
    this.random = random;
    this.evaluator = evaluator;
    this.revision = revision;
  }

  writeCostUs(): number {
    const slowUs = this.slowUpToUs > 0 ? this.random.between(0, this.slowUpToUs) : 0;
    return this.random.between(WRITE_MIN_US, WRITE_MAX_US) + slowUs;
  }

  chance(probability: number): boolean {
    return this.random.chance(probability);
  }
}

/** The contents of the run directory, which a reboot clears. */
export class RunDirectory {
  closed: GrantName | null = null;
  /** The state that the evaluator stored here because the disk refused writes. */
  evaluator: BootState | null = null;
  readonly files = new Map<FileName, FileState>();
}
