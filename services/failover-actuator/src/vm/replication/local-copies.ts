import {
  assertNever,
  type CopyReport,
  type NodeId,
  QuorateError,
  type ReceivedReason,
  type Replication,
  type StepArguments,
} from "@quorate/contracts";
import {
  copyReports,
  createReplicationState,
  type DiskUse,
  type ReplicationInput,
  type ReplicationOutcome,
  type ReplicationState,
  type ReplicationStep,
  stepReplication,
} from "@quorate/core-vm";
import type { Drbd, LinkSettings } from "@quorate/host";
import { type InputRecorder, LoopClock, monotonicUs } from "@quorate/runtime";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { recorderFor } from "../recorder.ts";
import { stepFailure } from "../step-failure.ts";
import { ResyncLimits } from "./resync-limits.ts";
import { ResyncTimes } from "./resync-times.ts";
import { LoadedSecrets } from "./secrets.ts";

export interface LocalCopiesOptions {
  readonly node: NodeId;
  readonly resources: Drbd["resources"];
  readonly records: Pick<ClusterRecords, "replications" | "commitReplication">;
  tokenUs(): number;
  resyncMibPerS(): number;
  addressOf(node: NodeId): string | null;
  /** Null while that is not known. */
  useOf(replication: string, vmNumber: number): DiskUse | null;
  /** The copies of each other host. A host that is out of the view has none. */
  peers(): Iterable<{ node: NodeId; copies: readonly CopyReport[] | undefined; goesDown: boolean }>;
  /** It throws if the copy could send in clear, and must not. */
  beforeConnect(record: Replication): Promise<void>;
  onCreated?(replication: string, copy: string): Promise<void>;
  onReason(reason: ReceivedReason, replication: string | undefined): void;
}

const DONE: ReplicationOutcome = { kind: "done" };
const WAKE_LIMIT_US = 60_000_000;

/** The shell of the core that manages this host's copies of replicated disks. */
export class LocalCopies {
  readonly recorder: InputRecorder<ReplicationState, StepArguments<ReplicationInput>>;
  readonly #options: LocalCopiesOptions;
  readonly #clock = new LoopClock();
  readonly #peers = new Map<NodeId, readonly CopyReport[] | undefined>();
  readonly #waiters = new Set<() => void>();
  readonly #resyncLimits: ResyncLimits;
  readonly #resyncTimes = new ResyncTimes();
  readonly #secrets = new LoadedSecrets(
    (record) => this.exclusively(record.id, () => this.#options.resources.loadSecret(record)),
    (error, replication) => {
      const { code, message, hint } = stepFailure(error).error;
      this.#options.onReason({ code, message, facts: { step: "load-secret", remedy: hint } }, replication);
    },
  );
  /** The end of the last work that was queued for each replication. */
  readonly #queues = new Map<string, Promise<unknown>>();
  #state: ReplicationState;
  #isClosed = false;

  constructor(options: LocalCopiesOptions) {
    this.#options = options;
    this.#resyncLimits = new ResyncLimits(options.resources);
    this.recorder = recorderFor(options.node, "vm-replication");
    this.#state = createReplicationState({ node: options.node, tokenUs: options.tokenUs() });
  }

  get state(): Readonly<ReplicationState> {
    return this.#state;
  }

  get reports(): CopyReport[] {
    return copyReports(this.#state).map((report) => {
      const remainingMs = this.#resyncTimes.remainingMs(report.replication);
      return report.state === "resyncing" && remainingMs !== undefined ? { ...report, remainingMs } : report;
    });
  }

  /** Passes on all records. Recordings are sent to other people, so the core never gets a secret. */
  followRecords(): void {
    const records = [...this.#options.records.replications.values()].map((each) => ({ ...each, secret: "" }));
    if (records.length > 0) this.input({ kind: "records", records });
  }

  /**
   * Passes on what has changed in this host's instances and in the other hosts' reports. Each input does so first. A change
   * that causes no input, such as a new view, waits for this host's next report, which is due twice per token.
   */
  follow(): void {
    const { node, useOf, peers, tokenUs } = this.#options;
    const all = Object.values(this.#state.copies);
    if (all.length === 0) return;
    const changed = all.flatMap(({ id, use, record, seen }) => {
      const vmNumber = record?.vmNumber ?? seen?.vmNumber;
      const now = vmNumber === undefined ? null : useOf(id, vmNumber);
      return now === null || now === use ? [] : [[id, now] as const];
    });
    if (changed.length > 0) this.#step({ kind: "uses", uses: Object.fromEntries(changed) });
    if (tokenUs() !== this.#state.config.tokenUs)
      this.#step({ kind: "config", config: { node, tokenUs: tokenUs() } });
    for (const { node: peer, copies, goesDown } of peers()) {
      if (this.#peers.get(peer) === copies) continue;
      this.#peers.set(peer, copies);
      this.#step({ kind: "peer", node: peer, copies: copies ?? [], goesDown });
    }
  }

  /** The uses come first, so that no decision rests on a lease that has expired. */
  input(input: ReplicationInput): void {
    this.follow();
    this.#step(input);
    this.follow();
  }

  /** Resolves with the first result of `check` that is not null, or with null after the timeout. */
  until<Result>(
    check: (state: ReplicationState) => Result | null,
    timeoutMs: number,
  ): Promise<Result | null> {
    this.input({ kind: "tick" });
    return new Promise((resolve) => {
      const end = (result: Result | null) => {
        clearTimeout(timer);
        this.#waiters.delete(waiter);
        resolve(result);
      };
      const waiter = () => {
        const result = check(this.#state);
        if (result !== null || this.#isClosed) end(result);
      };
      const timer = setTimeout(() => end(null), timeoutMs);
      this.#waiters.add(waiter);
      waiter();
    });
  }

  /**
   * Runs `work` between two of the core's steps on a copy. To the core, the next step is merely slow. Unlike in a
   * `serialQueue`, work on an idle copy begins at once, so steps and inspections begin in the core's order.
   */
  exclusively<Result>(replication: string, work: () => Promise<Result>): Promise<Result> {
    const result = this.#queues.get(replication)?.then(work) ?? work();
    const end: Promise<unknown> = result
      .catch(() => null)
      .then(() => this.#queues.get(replication) === end && this.#queues.delete(replication));
    this.#queues.set(replication, end);
    return result;
  }

  /** DRBD goes on replicating. */
  close(): void {
    this.#isClosed = true;
    this.#clock.stop();
    this.#options.resources.close();
    this.recorder.forget();
    for (const waiter of [...this.#waiters]) waiter();
  }

  /**
   * After `close`, disconnects the copies that the next boot would otherwise take for crashed (ADR 64), and saves the
   * stamps of idle ones (ADR 57). While the host stays up they remain connected, because a VM on the other copy might
   * then wait for a quorum.
   */
  async prepareShutdown(isHostStopping: () => Promise<boolean>): Promise<void> {
    const attached = Object.values(this.#state.copies).filter(({ seen }) => seen?.isUp === true);
    if (attached.length === 0 || !(await isHostStopping())) return;
    const { resources } = this.#options;
    // A failure costs a full resync or a wait for the other host, and no data.
    await Promise.allSettled(
      attached.map(({ id }) => this.exclusively(id, () => resources.run("prepare-shutdown", id))),
    );
  }

  #step(input: ReplicationInput): void {
    if (this.#isClosed) return;
    const nowUs = monotonicUs();
    const { state, effects, reasons, wakeAtUs } = this.recorder.run(this.#state, { input, nowUs }, () =>
      stepReplication(this.#state, input, nowUs),
    );
    this.#state = state;
    this.#clock.wakeAfter(Math.min(wakeAtUs - nowUs, WAKE_LIMIT_US), () => this.input({ kind: "tick" }));
    for (const { id, step } of effects)
      void (
        step.kind === "inspect" ? this.#perform(step) : this.exclusively(step.id, () => this.#perform(step))
      )
        .catch(stepFailure)
        .then((outcome) => this.input({ kind: "done", id, outcome }));
    for (const reason of reasons) {
      const { replication, subject } = reason.facts ?? {};
      this.#options.onReason(reason, /[\da-f]{8}$/.exec(String(replication ?? subject))?.[0]);
    }
    for (const waiter of [...this.#waiters]) waiter();
  }

  async #perform(step: ReplicationStep): Promise<ReplicationOutcome> {
    const { resources, records } = this.#options;
    switch (step.kind) {
      case "inspect": {
        const copies = await resources.inspect();
        this.#resyncLimits.follow(copies, this.#options.resyncMibPerS());
        this.#resyncTimes.follow(copies, monotonicUs() / 1000);
        this.#secrets.follow(copies, records.replications);
        return { kind: "seen", copies };
      }
      case "commit":
        if (await records.commitReplication(this.#withSecret(step.record))) return DONE;
        this.followRecords();
        return { kind: "conflict" };
      case "create":
        await resources.create(step.record, step.copy);
        await this.#options.onCreated?.(step.id, step.copy.id);
        return DONE;
      case "attach":
        await resources.attach(this.#withSecret(step.record), step.copy, this.#linkOf(step.record));
        return DONE;
      case "connect": {
        await this.#options.beforeConnect(step.record);
        const record = this.#withSecret(step.record);
        await resources.connect(record, step.discards, this.#linkOf(record));
        this.#secrets.connected(record);
        return DONE;
      }
      case "set-stamp":
        await resources.setStamp(step.id, step.isPeerCurrent);
        return DONE;
      case "mark-alone":
        await resources.markAlone(step.id, step.epoch);
        return DONE;
      case "demote":
        await resources.demote(step.id, step.vmNumber);
        return DONE;
      case "two-primaries":
        await resources.allowTwoPrimaries(step.id, step.isAllowed);
        return DONE;
      case "remove":
        await resources.remove(step.id, step.deletesData);
        return DONE;
      case "clear-stamp":
      case "mark-suspect":
      case "invalidate":
      case "invalidate-peer":
      case "disconnect":
      case "resume":
      case "promote":
      case "down":
        await resources.run(step.kind, step.id);
        return DONE;
      default:
        return assertNever(step);
    }
  }

  #withSecret(record: Replication): Replication {
    const secret = this.#options.records.replications.get(record.id)?.secret;
    if (secret !== undefined) return { ...record, secret };
    throw new QuorateError("NOT_QUORATE", "The cluster's records lack these disks.", "See: quorate status");
  }

  #linkOf({ copies }: Replication): LinkSettings {
    const { node, addressOf, tokenUs } = this.#options;
    const peer = copies.find((copy) => copy.node !== node);
    const ownAddress = addressOf(node);
    if (ownAddress === null)
      throw new QuorateError("NODE_UNKNOWN", "This host is not in the node list.", "See: quorate nodes");
    return {
      tokenMs: tokenUs() / 1000,
      resyncMibPerS: this.#options.resyncMibPerS(),
      ownAddress,
      peerAddress: peer === undefined ? null : addressOf(peer.node),
    };
  }
}
