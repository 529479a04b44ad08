import {
  type VoterState,
  type CarriedVoterState,
  type ClusterConfig,
  type EvaluatorState,
  type Given,
  type HeardMessage,
  type LeaseWorld,
  type PeersMessage,
  type QuorumMessage,
  type Reason,
  type ReportMessage,
  type StepRecorder,
  type StoredMessage,
  staleUsOf,
} from "@quorate/contracts";
import { type BootState, bootStateOf, DRAINED } from "./health.ts";
import { isSilenceShown, judgesBySilence } from "./inbox.ts";
import { buildQuorumMessage } from "./outgoing.ts";
import type { HostTrouble, QuorumEffect, QuorumInput, QuorumLoopInput, QuorumState } from "./state.ts";
import { stepQuorum } from "./step.ts";

export interface QuorumWorld extends LeaseWorld {
  readonly recorder: StepRecorder<QuorumState, Given<QuorumInput>>;
  /** Whether an instant, as ISO 8601, is still to come by the host's wall clock. */
  isAhead(instant: string): boolean;
  /** Must be durable when it returns. Throws when the disk refuses. */
  persist(state: EvaluatorState): void;
  /**
   * Must outlive this process when it returns, not this boot; null: the disk has it all again. Throws when that is refused
   * too.
   */
  keepForBoot(state: BootState | null): void;
  /** Nothing can be kept, so nothing is said; null: that is over. */
  diskTrouble(error: Error | null): void;
  send(effect: Extract<QuorumEffect, { kind: "ballot" | "grant" }>): void;
  publish(message: QuorumMessage): void;
  /** For people: why, and what it changed. */
  tell(message: QuorumMessage, reasons: readonly Reason[]): void;
  /** Does it as soon as what was sent has left. */
  soon(work: () => void): void;
  /** Does it within a fifth of a second, after what was put off before it. */
  later(work: () => void): void;
  /** Answers once all local messages sent before the call have been handed in; false if that is not known. */
  barrier(answer: (reached: boolean) => void): void;
  /** Null when this version does not know its form. */
  readVoterState(carried: CarriedVoterState): VoterState | null;
  /** Null when it does not match its digest or cannot be read. Called with the same one again and again. */
  readDocument(message: StoredMessage): ClusterConfig | null;
}

const DISK_RETRY_US = 100_000;
const BARRIER_EVERY_US = 10_000;
/** Reading the other clock costs more than a decision: the gates in the kernel stand still with it anyway. */
const SUSPENDED_CHECK_US = 50_000;

/**
 * Turns the core: every input is one step, and its effects leave in the order persist, send, act. A step that the disk
 * refuses is taken back, and the core goes on with what need not outlive the boot. Where even that can't be kept, nothing
 * leaves at all: leases then run out by themselves.
 */
export class QuorumLoop {
  readonly #world: QuorumWorld;
  #state: QuorumState;
  #config: ClusterConfig;
  #unsaved: EvaluatorState | null = null;
  /** What was written down last in this boot. */
  #saved: EvaluatorState | null;
  #held: Reason[] = [];
  #drainedUs = 0;
  #isAsking = false;
  #askAgainUs = 0;
  #suspendedCheckUs = 0;
  #message: QuorumMessage | null = null;
  readonly #tick = () => void this.step({ kind: "tick" });

  constructor(state: QuorumState, config: ClusterConfig, world: QuorumWorld) {
    this.#state = state;
    this.#config = config;
    this.#world = world;
    this.#saved = state.isBootKnown ? state.durable : null;
  }

  /** The newest judgement; null before the first step. */
  get quorum(): QuorumMessage | null {
    return this.#message;
  }

  /** How things stand now: what is published ages by up to a token, in which leases seem to run out. */
  judge(): QuorumMessage | null {
    // What the disk has not taken yet is not so.
    if (this.#message === null || this.#unsaved !== null) return this.#message;
    return buildQuorumMessage(this.#state, this.#world.nowUs());
  }

  get snapshot(): Readonly<QuorumState> {
    return this.#state;
  }

  /** After `drain`: the mastership is given away, and the view goes on without this node. */
  get isDrained(): boolean {
    const { wonTerm, durable } = this.#state;
    return wonTerm === null && (durable.out || this.#message?.leader === null);
  }

  start(): void {
    this.#checkDisarmed();
    this.step({ kind: "tick" });
  }

  heard({ stampUs, ballot: voterState, receivedAtUs }: HeardMessage): void {
    if (this.#isStale(stampUs)) return;
    const read = this.#world.readVoterState(voterState);
    if (read !== null) this.step({ kind: "heard", ballot: read, receivedAtUs });
  }

  peers({ stampUs, peers, patience, networks }: PeersMessage): void {
    this.#checkDisarmed();
    this.step({ kind: "peers", stampUs, peers, patience, networks });
  }

  report(report: ReportMessage): void {
    if (!this.#isStale(report.stampUs)) this.step({ kind: "report", report });
  }

  stored(message: StoredMessage): void {
    const config = this.#world.readDocument(message);
    if (config === null) return;
    this.#config = config;
    this.step({ kind: "stored", ref: message.ref, from: message.from, config });
    this.#checkDisarmed();
    const { trouble } = this.#state;
    if (trouble === null || trouble.code === DRAINED) this.health(null);
  }

  /** What looking after this host has shown; null: all is well. */
  health(found: HostTrouble | null): void {
    const trouble = found ?? this.#drained();
    const refused = this.#state.trouble?.refusesWrites === true;
    const isSame = trouble?.code === this.#state.trouble?.code;
    if (isSame || (refused && trouble?.refusesWrites !== true && !this.#catchUp())) return;
    this.step({ kind: "health", trouble });
  }

  /** One decision. Returns why an order was refused, or null. */
  step(input: QuorumLoopInput): Reason | null {
    const nowUs = this.#world.nowUs();
    if (nowUs >= this.#suspendedCheckUs) {
      this.#suspendedCheckUs = nowUs + SUSPENDED_CHECK_US;
      const jumpUs = this.#world.suspendedUs();
      if (jumpUs > 0) this.#decide({ kind: "suspended-host", jumpUs });
    }
    return this.#decide(input);
  }

  #isStale(stampUs: number): boolean {
    // The token may change at run time.
    return this.#world.nowUs() - stampUs > staleUsOf(this.#config.tokenMs * 1000);
  }

  /** Whoever drains a host is about to switch it off: the role would have to move once more. */
  #drained(): HostTrouble | null {
    const { node } = this.#state.durable;
    const until = this.#config.nodes.find(({ id }) => id === node)?.maintenanceUntil;
    if (until === undefined || !this.#world.isAhead(until)) return null;
    const message = `Node ${node} is drained until ${until}: it becomes master only if no other node can.`;
    return { code: DRAINED, message, refusesWrites: false };
  }

  #checkDisarmed(): void {
    const { disarmedUntil = null } = this.#config;
    const disarmed = disarmedUntil !== null && this.#world.isAhead(disarmedUntil);
    const until = disarmed ? disarmedUntil : null;
    if (until !== this.#state.disarmedUntil) this.step({ kind: "disarmed", disarmed, until });
  }

  #decide(input: QuorumLoopInput): Reason | null {
    const nowUs = this.#world.nowUs();
    const whole = { ...input, drainedUs: this.#drainedUs };
    const result = this.#world.recorder.run(this.#state, { input: whole, nowUs }, () =>
      stepQuorum(this.#state, whole, nowUs),
    );
    const refused = result.effects.find((effect) => effect.kind === "refused")?.reason ?? null;
    this.#state = result.state;
    this.#readAhead(nowUs);
    const held = this.#held.length;
    for (const reason of result.reasons) this.#held.push(reason);
    const persist = result.effects.find((effect) => effect.kind === "persist");
    if (persist !== undefined) this.#unsaved = persist.state;
    const refusal = this.#save();
    if (refusal === null) this.#emit(result.effects);
    else if (this.#saved !== null && this.#state.trouble?.refusesWrites !== true) {
      this.#unsaved = null;
      this.#held.length = held;
      const trouble = { code: "DISK_REFUSED", message: refusal.message, refusesWrites: true };
      this.#decide({ kind: "health", trouble, saved: this.#saved });
      return refused;
    } else this.#world.diskTrouble(refusal);
    const waitUs = result.wakeAtUs - nowUs;
    this.#world.wakeAfter(this.#unsaved === null ? waitUs : Math.min(waitUs, DISK_RETRY_US), this.#tick);
    return refused;
  }

  #readAhead(nowUs: number): void {
    if (this.#isAsking || !judgesBySilence(this.#state, nowUs)) return;
    if (nowUs < this.#askAgainUs && !isSilenceShown(this.#state, this.#drainedUs, nowUs)) return;
    this.#isAsking = true;
    this.#world.barrier((reached) => {
      this.#isAsking = false;
      this.#askAgainUs = nowUs + BARRIER_EVERY_US;
      if (reached) this.#readUntil(nowUs);
    });
  }

  #readUntil(untilUs: number): void {
    const beforeUs = this.#drainedUs;
    this.#drainedUs = Math.max(beforeUs, untilUs);
    if (isSilenceShown(this.#state, beforeUs, untilUs)) this.step({ kind: "tick" });
  }

  /** Why it could not be written down, or null. */
  #save(): Error | null {
    const state = this.#unsaved;
    if (state === null) return null;
    // A disk in trouble is not waited for: it may take seconds to refuse.
    const isForBoot = this.#saved !== null && this.#state.trouble?.refusesWrites === true;
    try {
      if (isForBoot) this.#world.keepForBoot(bootStateOf(state));
      else this.#world.persist(state);
    } catch (error) {
      return error as Error;
    }
    this.#unsaved = null;
    this.#saved = state;
    this.#world.diskTrouble(null);
    return null;
  }

  /** The disk takes writes again: first what was kept for this boot alone. */
  #catchUp(): boolean {
    const state = this.#unsaved ?? this.#saved;
    if (state === null) return true;
    try {
      this.#world.persist(state);
      this.#world.keepForBoot(null);
    } catch {
      return false;
    }
    this.#unsaved = null;
    this.#saved = state;
    this.#world.diskTrouble(null);
    return true;
  }

  #emit(effects: readonly QuorumEffect[]): void {
    const world = this.#world;
    const before = this.#message;
    for (const effect of effects) {
      if (effect.kind === "persist" || effect.kind === "refused") continue;
      if (effect.kind === "quorum") this.#message = effect.message;
      else world.send(effect);
    }
    const reasons = this.#held;
    this.#held = [];
    const message = this.#message;
    if (message === null) return;
    const isNew = message !== before;
    if (isNew && isPassing(message) && before?.role !== "master") {
      world.later(() => {
        if (this.#message === message) world.publish(message);
      });
    } else if (isNew) world.soon(() => world.publish(message));
    if (isNew || reasons.length > 0) world.tell(message, reasons);
  }
}

/**
 * Between two masters: whoever acts upon a judgement waits for the next one, which is mostly there in a moment. Not for the
 * one that ends a mastership, or the distributor would go on taking changes in.
 */
function isPassing({ role, leader }: QuorumMessage): boolean {
  return leader === null && role !== "suspended";
}
