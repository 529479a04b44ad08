import {
  assertNever,
  type ReceivedReason,
  type StepArguments,
  type LoopDeps,
  type StepRecorder,
  type StepResult,
} from "@quorate/contracts";
import type { MembershipConfig } from "./configuration.ts";
import type { Envelope, Heartbeat, ShortHeartbeats } from "./heartbeat.ts";
import type { MembershipEffect } from "./context.ts";
import type { MembershipState } from "./state.ts";
import { type MembershipInput, type StartOptions, startMembership, stepMembership } from "./step.ts";

/** The effects that do not concern heartbeats: bus messages, events, and resetting the TCP routes of the bus. */
export type MembershipNotice = Exclude<MembershipEffect, { kind: "persist" | "send" | "probe" }>;

export interface MembershipDeps extends LoopDeps {
  readonly recorder: StepRecorder<MembershipState, StepArguments<MembershipInput>>;
  /**
   * Calls back with an instant once every datagram that had arrived by then has been delivered. Timers fire before
   * sockets are read, so after a pause of this process a plain timer tick would find every peer silent.
   */
  whenRead(answer: (untilUs: number) => void): void;
  /**
   * Stores the incarnation before it returns, if the disk allows. A full disk degrades the node but never silences it.
   */
  persist(incarnation: number): void;
  /** Retries a write that the disk refused. */
  retryPersist(): void;
  /** Seals the heartbeat and sends it to every peer on every ring, in the short form if there is one for the peer. */
  send(heartbeat: Heartbeat, short: ShortHeartbeats | null): void;
  /** Seals one probe for the network of this interface, and sends it to these addresses on it. */
  probe(device: string, addresses: readonly string[]): void;
  perform(notice: MembershipNotice): void;
  logDecision(reason: ReceivedReason): void;
}

/** Ticks between two attempts to persist an incarnation that the disk refused. */
const RETRY_TICKS = 50;

/** Drives the membership core. Every input is one step, whose effects are carried out in order. */
export class MembershipLoop {
  readonly #deps: MembershipDeps;
  readonly #begin: StepResult<MembershipState, MembershipEffect>;
  #state: MembershipState;
  #wakeAtUs: number;
  #ticks = 0;
  /** A tick is waiting for the sockets to be read. */
  #isTicking = false;
  #hasLeft = false;
  readonly #tickWhenRead = () => {
    if (this.#isTicking) return;
    this.#isTicking = true;
    this.#deps.whenRead((untilUs) => {
      if (!this.#hasLeft) this.#tick(untilUs);
    });
  };

  /** The caller has already stored `options.incarnation`. */
  constructor(options: StartOptions, deps: MembershipDeps) {
    this.#deps = deps;
    this.#begin = startMembership(options);
    this.#state = this.#begin.state;
    this.#wakeAtUs = this.#begin.wakeAtUs;
  }

  get state(): MembershipState {
    return this.#state;
  }

  /** Sends the first heartbeat and starts the timer. */
  start(): void {
    this.#perform(this.#begin.effects.filter((effect) => effect.kind !== "persist"));
    this.#arm();
  }

  /** Takes a heartbeat that has been decrypted and authenticated. */
  heartbeat(envelope: Envelope, heartbeat: Heartbeat, receivedAtUs: number): void {
    this.input({ kind: "datagram", envelope, heartbeat, receivedAtUs });
  }

  input(input: Exclude<MembershipInput, { kind: "tick" }>): void {
    const { waitingVoterState, batch, health, config } = this.#state;
    const nowUs = this.#deps.nowUs();
    this.#step(input, nowUs);
    const waits = waitingVoterState === null && this.#state.waitingVoterState !== null;
    const isOtherBatch = this.#state.batch[0] !== batch[0];
    if (waits || isOtherBatch || this.#state.health.nextTickUs !== health.nextTickUs) this.#arm();
    // A tick is cheap while the process is awake anyway. Just after its own voter state was sent is the best moment:
    // the tick delays nothing, and no heartbeat is due before the next voter state.
    if (input.kind === "ballot" && nowUs - health.lastTickUs >= config.timing.heartbeatUs)
      this.#tickWhenRead();
  }

  /** Applies a new configuration of the same cluster. The state of nodes that remain in it is preserved. */
  configure(config: MembershipConfig): void {
    const { tokenUs } = this.#state.config.timing;
    this.input({ kind: "configured", config });
    if (config.timing.tokenUs !== tokenUs) this.#tickWhenRead();
  }

  /**
   * Stops the ticks, and sends a goodbye if the core decides that the node is leaving. Call it several times against
   * loss.
   */
  leave(): void {
    this.#hasLeft = true;
    this.input({ kind: "leave" });
  }

  #arm(): void {
    if (this.#hasLeft) return;
    this.#deps.wakeAfter(this.#wakeAtUs - this.#deps.nowUs(), this.#tickWhenRead);
  }

  #tick(readUntilUs: number): void {
    this.#isTicking = false;
    this.#step({ kind: "tick" }, readUntilUs);
    this.#ticks += 1;
    if (this.#ticks % RETRY_TICKS === 0) this.#deps.retryPersist();
    this.#arm();
  }

  #step(input: MembershipInput, nowUs: number): void {
    const { state, effects, reasons, wakeAtUs } = this.#deps.recorder.run(this.#state, { input, nowUs }, () =>
      stepMembership(this.#state, input, nowUs),
    );
    this.#state = state;
    this.#wakeAtUs = wakeAtUs;
    for (const reason of reasons) this.#deps.logDecision(reason);
    this.#perform(effects);
  }

  #perform(effects: readonly MembershipEffect[]): void {
    for (const effect of effects) {
      switch (effect.kind) {
        case "persist":
          // The write is synchronous, so that it precedes every heartbeat under the new incarnation.
          this.#deps.persist(effect.incarnation);
          break;
        case "send":
          this.#deps.send(effect.heartbeat, effect.short);
          break;
        case "probe":
          this.#deps.probe(effect.device, effect.addresses);
          break;
        case "publish-heard":
        case "publish-heard-short":
        case "publish-peers":
        case "peer-changed":
        case "link-changed":
        case "reach-changed":
        case "break-route":
          this.#deps.perform(effect);
          break;
        default:
          assertNever(effect);
      }
    }
  }
}
