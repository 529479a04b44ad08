import {
  type ReceivedReason,
  type VoterState,
  type CarriedVoterState,
  type ClusterConfig,
  type EvaluatorState,
  type StepArguments,
  type HeardMessage,
  type HeardShortMessage,
  type LeaseLoopDeps,
  type PeersMessage,
  type QuorumMessage,
  type ReportMessage,
  type ShortVoterState,
  type StepRecorder,
  type StoredMessage,
  staleUsOf,
} from "@quorate/contracts";
import { type BootState, bootStateOf, DRAINED } from "./health.ts";
import { isSilenceProved, needsInboxBarrier } from "./inbox.ts";
import { buildQuorumMessage } from "./outgoing.ts";
import { mayPostponeWrites } from "./saturated-disks.ts";
import type { HostProblem, QuorumEffect, QuorumInput, QuorumLoopInput, QuorumState } from "./state.ts";
import { stepQuorum } from "./step.ts";

export interface QuorumDeps extends LeaseLoopDeps {
  readonly recorder: StepRecorder<QuorumState, StepArguments<QuorumInput>>;
  /** Whether an ISO 8601 instant is in the future by the host's wall clock. */
  isAhead(instant: string): boolean;
  /** Stores the state, which must be durable on return. Throws when the disk refuses the write. */
  persist(state: EvaluatorState): void;
  /**
   * Stores the boot state, which must survive this process but not a reboot. Null removes it, once the disk is up to
   * date again. Throws when this write is refused too.
   */
  persistForBoot(state: BootState | null): void;
  /** Reports that the state cannot be stored anywhere, so that nothing is sent. Null reports a successful write. */
  onDiskError(error: Error | null): void;
  send(effect: Extract<QuorumEffect, { kind: "ballot" | "grant" }>): void;
  publish(message: QuorumMessage): void;
  /** Reports the status and the reasons behind it to logs, events and the journal. */
  logDecision(message: QuorumMessage, reasons: readonly ReceivedReason[]): void;
  /** Runs `work` as soon as the messages already sent have left. */
  soon(work: () => void): void;
  /** Runs `work` within 200 ms, after any work that was deferred earlier. */
  later(work: () => void): void;
  /**
   * Calls back once all local messages sent before this call have been delivered, or with false if that is not known.
   */
  barrier(answer: (reached: boolean) => void): void;
  /** Parses a voter state. Null when this version does not know its format. */
  readVoterState(carried: CarriedVoterState): VoterState | null;
  readShortVoterState(carried: CarriedVoterState, echo: string): ShortVoterState | null;
  /**
   * Parses a revision. Null when it does not match its digest or is invalid. It is called repeatedly for the same
   * revision.
   */
  readRevision(message: StoredMessage): ClusterConfig | null;
}

const DISK_RETRY_US = 100_000;
const BARRIER_EVERY_US = 10_000;
/**
 * How often to check for a suspend. The check costs more than a step, and checking more often would not help, because
 * the kernel's gate timers stop during a suspend too.
 */
const SUSPENDED_CHECK_US = 50_000;

/**
 * Drives the quorum core. Every input is one step, whose effects are carried out in the order persist, send, act. A
 * step that cannot be persisted is rolled back, and the core continues with what need not survive a reboot. If even
 * that cannot be stored, nothing is sent, and the leases expire.
 */
export class QuorumLoop {
  readonly #deps: QuorumDeps;
  #state: QuorumState;
  #config: ClusterConfig;
  #unsaved: EvaluatorState | null = null;
  /** The last state that was stored during this boot. */
  #saved: EvaluatorState | null;
  /** Whether that state is stored for this boot only. */
  #isDiskBehind = false;
  #pendingReasons: ReceivedReason[] = [];
  #drainedUs = 0;
  #isBarrierPending = false;
  #nextBarrierUs = 0;
  #suspendedCheckUs = 0;
  #message: QuorumMessage | null = null;
  readonly #tick = () => void this.step({ kind: "tick" });

  constructor(state: QuorumState, config: ClusterConfig, deps: QuorumDeps) {
    this.#state = state;
    this.#config = config;
    this.#deps = deps;
    this.#saved = state.isBootKnown ? state.durable : null;
  }

  /** The newest status. Null before the first step. */
  get quorum(): QuorumMessage | null {
    return this.#message;
  }

  /** Computes the status as of now. The published one can be a token old, so that its leases seem to have expired. */
  currentStatus(): QuorumMessage | null {
    // State that has not been persisted yet must not be reported.
    if (this.#message === null || this.#unsaved !== null) return this.#message;
    return buildQuorumMessage(this.#state, this.#deps.nowUs());
  }

  get snapshot(): Readonly<QuorumState> {
    return this.#state;
  }

  /** After `drain`: whether this node is no longer master, and is out of the view or knows no master. */
  get isDrained(): boolean {
    const { wonTerm, durable } = this.#state;
    return wonTerm === null && (durable.out || this.#message?.leader === null);
  }

  start(): void {
    this.#checkDisarmed();
    this.step({ kind: "tick" });
  }

  heard({ stampUs, ballot: voterState, receivedAtUs, stateSinceUs }: HeardMessage): void {
    if (this.#isStale(stampUs)) return;
    const read = this.#deps.readVoterState(voterState);
    if (read !== null) this.step({ kind: "heard", ballot: read, receivedAtUs, stateSinceUs });
  }

  heardShort(message: HeardShortMessage): void {
    if (this.#isStale(message.stampUs)) return;
    const heard = message.heard.flatMap(({ ballot: carried, echo, receivedAtUs, stateSinceUs }) => {
      const read = this.#deps.readShortVoterState(carried, echo);
      return read === null ? [] : [{ ballot: read, receivedAtUs, stateSinceUs }];
    });
    if (heard.length > 0) this.step({ kind: "heard-short", heard });
  }

  peers({ stampUs, peers, patience, networks }: PeersMessage): void {
    this.#checkDisarmed();
    this.step({ kind: "peers", stampUs, peers, patience, networks });
  }

  report(report: ReportMessage): void {
    if (!this.#isStale(report.stampUs)) this.step({ kind: "report", report });
  }

  stored(message: StoredMessage): void {
    const config = this.#deps.readRevision(message);
    if (config === null) return;
    this.#config = config;
    this.step({ kind: "stored", ref: message.ref, from: message.from, config });
    this.#checkDisarmed();
    const { hostProblem } = this.#state;
    if (hostProblem === null || hostProblem.code === DRAINED) this.health(null);
  }

  /** Takes the result of a health check of this host. Null means healthy. A saturated disk has lately been slow more than once. */
  health(found: HostProblem | null, { isDiskSaturated = false } = {}): void {
    const hostProblem = found ?? this.#drained();
    const refused = this.#state.hostProblem?.refusesWrites === true;
    const isSame = hostProblem?.code === this.#state.hostProblem?.code;
    if (isSame || (refused && hostProblem?.refusesWrites !== true && !this.#resumeWrites(isDiskSaturated)))
      return;
    this.step({ kind: "health", hostProblem });
  }

  /** Runs one step. Returns why an operator's command was refused, or null. */
  step(input: QuorumLoopInput): ReceivedReason | null {
    const nowUs = this.#deps.nowUs();
    if (nowUs >= this.#suspendedCheckUs) {
      this.#suspendedCheckUs = nowUs + SUSPENDED_CHECK_US;
      const jumpUs = this.#deps.suspendedUs();
      if (jumpUs > 0) this.#decide({ kind: "suspended-host", jumpUs });
    }
    return this.#decide(input);
  }

  #isStale(stampUs: number): boolean {
    // The token is read each time, because it may change at run time.
    return this.#deps.nowUs() - stampUs > staleUsOf(this.#config.tokenMs * 1000);
  }

  /** A drained host is about to be switched off, so making it master would cost another handover. */
  #drained(): HostProblem | null {
    const { node } = this.#state.durable;
    const until = this.#config.nodes.find(({ id }) => id === node)?.maintenanceUntil;
    if (until === undefined || !this.#deps.isAhead(until)) return null;
    const message = `Node ${node} is drained until ${until}: it becomes master only if no other node can.`;
    return { code: DRAINED, message, refusesWrites: false };
  }

  #checkDisarmed(): void {
    const { disarmedUntil = null } = this.#config;
    const disarmed = disarmedUntil !== null && this.#deps.isAhead(disarmedUntil);
    const until = disarmed ? disarmedUntil : null;
    if (until !== this.#state.disarmedUntil) this.step({ kind: "disarmed", disarmed, until });
  }

  #decide(input: QuorumLoopInput): ReceivedReason | null {
    const nowUs = this.#deps.nowUs();
    const whole = { ...input, drainedUs: this.#drainedUs };
    const result = this.#deps.recorder.run(this.#state, { input: whole, nowUs }, () =>
      stepQuorum(this.#state, whole, nowUs),
    );
    const refused = result.effects.find((effect) => effect.kind === "refused")?.reason ?? null;
    this.#state = result.state;
    this.#requestBarrier(nowUs);
    const pendingCount = this.#pendingReasons.length;
    for (const reason of result.reasons) this.#pendingReasons.push(reason);
    const persist = result.effects.find((effect) => effect.kind === "persist");
    if (persist !== undefined) this.#unsaved = persist.state;
    const refusal = this.#save();
    if (refusal === null) this.#emit(result.effects);
    else if (this.#saved !== null && this.#state.hostProblem?.refusesWrites !== true) {
      this.#unsaved = null;
      this.#pendingReasons.length = pendingCount;
      const hostProblem: HostProblem = {
        code: "DISK_REFUSED",
        message: refusal.message,
        refusesWrites: true,
      };
      this.#decide({ kind: "health", hostProblem, saved: this.#saved });
      return refused;
    } else this.#deps.onDiskError(refusal);
    const waitUs = result.wakeAtUs - nowUs;
    this.#deps.wakeAfter(this.#unsaved === null ? waitUs : Math.min(waitUs, DISK_RETRY_US), this.#tick);
    return refused;
  }

  #requestBarrier(nowUs: number): void {
    if (this.#isBarrierPending || !needsInboxBarrier(this.#state, nowUs)) return;
    if (nowUs < this.#nextBarrierUs && !isSilenceProved(this.#state, this.#drainedUs, nowUs)) return;
    this.#isBarrierPending = true;
    this.#deps.barrier((reached) => {
      this.#isBarrierPending = false;
      this.#nextBarrierUs = nowUs + BARRIER_EVERY_US;
      if (reached) this.#readUntil(nowUs);
    });
  }

  #readUntil(untilUs: number): void {
    const beforeUs = this.#drainedUs;
    this.#drainedUs = Math.max(beforeUs, untilUs);
    if (isSilenceProved(this.#state, beforeUs, untilUs)) this.step({ kind: "tick" });
  }

  /** Stores any unsaved state. Returns the error if that fails, otherwise null. */
  #save(): Error | null {
    const state = this.#unsaved;
    if (state === null) return null;
    // A failing disk is bypassed, because it may take seconds to refuse a write.
    const isForBoot = this.#saved !== null && this.#state.hostProblem?.refusesWrites === true;
    try {
      // The boot state of a lost or replaced state would overlay this one at the next start, and could revive a mastership.
      if (this.#saved === null) this.#deps.persistForBoot(null);
      if (isForBoot) this.#deps.persistForBoot(bootStateOf(state));
      else this.#deps.persist(state);
    } catch (error) {
      return error as Error;
    }
    this.#unsaved = null;
    this.#saved = state;
    this.#isDiskBehind = isForBoot;
    this.#deps.onDiskError(null);
    return null;
  }

  /** Returns whether this node uses its disk again. One that was only slow is spared a write, which could outlast the leases. */
  #resumeWrites(isDiskSaturated: boolean): boolean {
    if (this.#state.hostProblem?.code !== "DISK_SLOW" || this.#unsaved !== null) return this.#catchUp();
    if (!this.#isDiskBehind) return true;
    if (isDiskSaturated && mayPostponeWrites(this.#state, this.#deps.nowUs())) return false;
    return this.#catchUp();
  }

  /** Persists what was stored for this boot only, and returns whether the disk accepted it. */
  #catchUp(): boolean {
    const state = this.#unsaved ?? this.#saved;
    if (state === null) return true;
    try {
      this.#deps.persist(state);
      this.#deps.persistForBoot(null);
    } catch {
      return false;
    }
    this.#unsaved = null;
    this.#saved = state;
    this.#isDiskBehind = false;
    this.#deps.onDiskError(null);
    return true;
  }

  #emit(effects: readonly QuorumEffect[]): void {
    const deps = this.#deps;
    const before = this.#message;
    for (const effect of effects) {
      if (effect.kind === "persist" || effect.kind === "refused") continue;
      if (effect.kind === "quorum") this.#message = effect.message;
      else deps.send(effect);
    }
    const reasons = this.#pendingReasons;
    this.#pendingReasons = [];
    const message = this.#message;
    if (message === null) return;
    const isNew = message !== before;
    if (isNew && isTransient(message) && before?.role !== "master") {
      deps.later(() => {
        if (this.#message === message) deps.publish(message);
      });
    } else if (isNew) deps.soon(() => deps.publish(message));
    if (isNew || reasons.length > 0) deps.logDecision(message, reasons);
  }
}

/**
 * Whether the status is a transient one between two masters. Its readers wait for the next status anyway, which usually
 * follows in a moment, so it is published late or not at all. A status that ends this node's mastership is never
 * delayed, or the config-distributor would go on accepting changes.
 */
function isTransient({ role, leader }: QuorumMessage): boolean {
  return leader === null && role !== "suspended";
}
