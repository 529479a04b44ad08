import {
  assertNever,
  type Given,
  type LoopWorld,
  type Reason,
  type StepRecorder,
  type Stepped,
} from "@quorate/contracts";
import type { MembershipConfig } from "./configuration.ts";
import type { Envelope, Heartbeat } from "./heartbeat.ts";
import type { MembershipEffect } from "./turn.ts";
import type { MembershipState } from "./state.ts";
import { type MembershipInput, type StartOptions, startMembership, stepMembership } from "./step.ts";

/** What is done beside heartbeats: the bus, events and the kernel's sockets of the routes. */
export type MembershipNotice = Exclude<MembershipEffect, { kind: "persist" | "send" | "probe" }>;

export interface MembershipWorld extends LoopWorld {
  readonly recorder: StepRecorder<MembershipState, Given<MembershipInput>>;
  /**
   * Answers once every datagram that had come by some instant has been handed in, with that instant. A timer fires before
   * the sockets are read, so after a pause of this process a tick of its own accord would find everybody silent.
   */
  whenRead(answer: (untilUs: number) => void): void;
  /** Done when it returns, if the disk lets it: a full one degrades, and never keeps a node silent. */
  persist(incarnation: number): void;
  /** Tries again what the disk refused. */
  retryPersist(): void;
  /** Seals it once per ring, for every peer on it. */
  send(heartbeat: Heartbeat): void;
  /** Seals one probe for the network of this interface, and sends it to these addresses there. */
  probe(device: string, addresses: readonly string[]): void;
  perform(notice: MembershipNotice): void;
  tell(reason: Reason): void;
}

/** Ticks between two attempts to write down an incarnation that the disk refused. */
const RETRY_TICKS = 50;

/** Turns the core: every input is one step, and its effects are done in order. */
export class MembershipLoop {
  readonly #world: MembershipWorld;
  readonly #begin: Stepped<MembershipState, MembershipEffect>;
  #state: MembershipState;
  #wakeAtUs: number;
  #ticks = 0;
  /** A tick waits for the sockets to be read. */
  #isTicking = false;
  #hasLeft = false;
  readonly #tickWhenRead = () => {
    if (this.#isTicking) return;
    this.#isTicking = true;
    this.#world.whenRead((untilUs) => {
      if (!this.#hasLeft) this.#tick(untilUs);
    });
  };

  /** `options.incarnation` is on the disk already. */
  constructor(options: StartOptions, world: MembershipWorld) {
    this.#world = world;
    this.#begin = startMembership(options);
    this.#state = this.#begin.state;
    this.#wakeAtUs = this.#begin.wakeAtUs;
  }

  get state(): MembershipState {
    return this.#state;
  }

  /** Says the first heartbeat, and goes on by the clock. */
  start(): void {
    this.#perform(this.#begin.effects.filter((effect) => effect.kind !== "persist"));
    this.#arm();
  }

  /** What was opened and is authentic. */
  heartbeat(envelope: Envelope, heartbeat: Heartbeat, receivedAtUs: number): void {
    this.input({ kind: "datagram", envelope, heartbeat, receivedAtUs });
  }

  input(input: Exclude<MembershipInput, { kind: "tick" }>): void {
    const { waitingVoterState, health, config } = this.#state;
    const nowUs = this.#world.nowUs();
    this.#step(input, nowUs);
    const waits = waitingVoterState === null && this.#state.waitingVoterState !== null;
    if (waits || this.#state.health.nextTickUs !== health.nextTickUs) this.#arm();
    // A look at the clock costs little in a turn that comes anyway. After the own ballot has left, nobody waits for it, and
    // no heartbeat is due before the next one.
    if (input.kind === "ballot" && nowUs - health.lastTickUs >= config.timing.heartbeatUs)
      this.#tickWhenRead();
  }

  /** Takes a new configuration of the same cluster; what is known of nodes that stay is kept. */
  configure(config: MembershipConfig): void {
    const { tokenUs } = this.#state.config.timing;
    this.input({ kind: "configured", config });
    if (config.timing.tokenUs !== tokenUs) this.#tickWhenRead();
  }

  /** Says goodbye, if the core says that it is one; to be called a few times. No tick comes any more. */
  leave(): void {
    this.#hasLeft = true;
    this.input({ kind: "leave" });
  }

  #arm(): void {
    if (this.#hasLeft) return;
    this.#world.wakeAfter(this.#wakeAtUs - this.#world.nowUs(), this.#tickWhenRead);
  }

  #tick(readUntilUs: number): void {
    this.#isTicking = false;
    this.#step({ kind: "tick" }, readUntilUs);
    this.#ticks += 1;
    if (this.#ticks % RETRY_TICKS === 0) this.#world.retryPersist();
    this.#arm();
  }

  #step(input: MembershipInput, nowUs: number): void {
    const { state, effects, reasons, wakeAtUs } = this.#world.recorder.run(
      this.#state,
      { input, nowUs },
      () => stepMembership(this.#state, input, nowUs),
    );
    this.#state = state;
    this.#wakeAtUs = wakeAtUs;
    for (const reason of reasons) this.#world.tell(reason);
    this.#perform(effects);
  }

  #perform(effects: readonly MembershipEffect[]): void {
    for (const effect of effects) {
      switch (effect.kind) {
        case "persist":
          // Nothing may be sent under a number that is not written down.
          this.#world.persist(effect.incarnation);
          break;
        case "send":
          this.#world.send(effect.heartbeat);
          break;
        case "probe":
          this.#world.probe(effect.device, effect.addresses);
          break;
        case "publish-heard":
        case "publish-peers":
        case "peer-changed":
        case "link-changed":
        case "reach-changed":
        case "break-route":
          this.#world.perform(effect);
          break;
        default:
          assertNever(effect);
      }
    }
  }
}
