import {
  type Given,
  type HeardMessage,
  type PeersMessage,
  type QuorumMessage,
  type Reason,
  type ReportMessage,
  type StoredMessage,
} from "@quorate/contracts";
import {
  amnesicState,
  type HostTrouble,
  type QuorumInput,
  QuorumLoop,
  type QuorumLoopInput,
  type QuorumState,
  type QuorumWorld,
  startQuorum,
} from "@quorate/core-quorum";
import { carry, readCarried } from "../carried-ballots.ts";
import type { Checker } from "../checker.ts";
import { configOf, refOf } from "../documents.ts";
import type { Host } from "../host.ts";
import { LoopProcess } from "./loop-process.ts";

const NO_SPACE = "No space is left.";
const DISK_LOOK_US = 1_000_000;
const DISK_LOOK_AGAIN_US = 250_000;

const TROUBLES = {
  DISK_SLOW: { message: "The disk has not completed a write for a second.", refusesWrites: true },
  MEMORY_LOW: { message: "This host has little memory left.", refusesWrites: false },
  CPU_SHORT: { message: "This host has too little CPU time.", refusesWrites: false },
};

/**
 * Returns the host's current health problem. An ailment is detected only after it has lasted for one polling interval.
 */
function troubleOf(host: Host): HostTrouble | null {
  const { disk, unwell: unhealthy } = host;
  if (disk.isFull) return { code: "DISK_REFUSED", message: NO_SPACE, refusesWrites: true };
  if (
    unhealthy === null ||
    host.nowUs() < unhealthy.fromUs + DISK_LOOK_US ||
    host.nowUs() >= unhealthy.untilUs
  )
    return null;
  return { code: unhealthy.ailment, ...TROUBLES[unhealthy.ailment] };
}

/** Runs the loop of services/quorum-evaluator on a simulated bus and disk. */
export class EvaluatorProcess extends LoopProcess {
  private readonly checker: Checker;
  /** Receives each quorum message directly, outside the simulated bus. */
  private readonly judged: (message: QuorumMessage) => void;
  private loop: QuorumLoop | null = null;
  /** The role and the master that were last written to the trace. */
  private told: Pick<QuorumMessage, "role" | "leader"> | null = null;

  constructor(host: Host, checker: Checker, judged: (message: QuorumMessage) => void) {
    super("evaluator", host);
    this.checker = checker;
    this.judged = judged;
  }

  get state(): Readonly<QuorumState> | null {
    return this.loop?.snapshot ?? null;
  }

  protected onStart(): void {
    const { host } = this;
    const { text } = host.disk.document;
    const config = configOf(text);
    const durable = host.remembered ?? amnesicState(config, refOf(0, text), host.id);
    const seed = host.random("evaluator").between(1, 2 ** 31);
    const state = startQuorum(durable, { nowUs: host.localUs(), bootId: host.bootId, seed });
    this.told = null;
    this.loop = new QuorumLoop(state, config, this.quorumWorld());
    host.bus.join(this.name);
    this.loop.start();
    this.lookAfterDisk(this.life);
  }

  protected override onEnd(): void {
    this.loop = null;
    this.host.bus.leave(this.name);
  }

  /** Checks the host's health periodically, as the real service probes its disk. */
  private lookAfterDisk(life: number): void {
    const { host } = this;
    const mostUs = this.state?.trouble === null ? DISK_LOOK_US : DISK_LOOK_AGAIN_US;
    host.world.at(host.nowUs() + host.random("disk watch").between(mostUs / 2, mostUs), () => {
      if (this.life !== life) return;
      this.deliver(() => this.loop?.health(troubleOf(host)));
      this.lookAfterDisk(life);
    });
  }

  heard(message: HeardMessage): void {
    this.deliver(() => this.loop?.heard(message));
  }

  peers(message: PeersMessage): void {
    this.deliver(() => this.loop?.peers(message));
  }

  report(message: ReportMessage): void {
    this.deliver(() => this.loop?.report(message));
  }

  stored(message: StoredMessage): void {
    this.deliver(() => this.loop?.stored(message));
  }

  /**
   * Delivers an operator's request. `answer` receives the reason for a refusal, or null if the request was accepted.
   */
  order(input: QuorumLoopInput, answer: (refusal: Reason | null) => void): void {
    this.deliver(() => answer(this.loop?.step(input) ?? null));
  }

  /** Whether the drain has completed. The supervisor waits for this. */
  get isDrained(): boolean {
    return this.loop?.isDrained ?? false;
  }

  private quorumWorld(): QuorumWorld {
    const { host, name, checker } = this;
    const { bus } = host;
    const recorder = host.world.recorderOf<QuorumState, Given<QuorumInput>>("quorum-evaluator", host.id);
    return {
      ...this.loopWorld(),
      recorder: {
        run: (state, input, step) => {
          const result = recorder.run(state, input, step);
          checker.noteLeaseEnd(host, result.state.wonTerm, result.state.masterLeaseEndUs);
          return result;
        },
      },
      isAhead: (instant) => host.isDisarmed(instant),
      persist: (state) => {
        if (host.disk.isFull) throw new Error(NO_SPACE);
        const write = () => {
          host.disk.evaluator = state;
          checker.noteEvaluatorSaved(host, state);
        };
        this.act("persist", write, () => host.writeCostUs());
      },
      keepForBoot: (state) =>
        this.act("keep", () => {
          host.run.evaluator = state;
        }),
      diskTrouble: () => {},
      send: (effect) =>
        this.act(effect.kind, () => {
          if (effect.kind === "ballot") {
            checker.noteVoterState(host, effect.ballot);
            bus.publish(name, "ballot", { stampUs: host.localUs(), ballot: carry(effect.ballot) });
          } else {
            checker.noteGrant(host, effect.grant);
            bus.publish(name, "grant", effect.grant);
          }
        }),
      publish: (message) =>
        this.act("quorum", () => {
          checker.noteQuorum(host, message);
          bus.publish(name, "quorum", message);
          this.judged(message);
        }),
      tell: (message, reasons) => this.tell(message, reasons),
      // Effects are queued in order already, so the work can run at once.
      soon: (work) => work(),
      later: (work) => this.later(work),
      barrier: (answer) => bus.barrier(name, this.answered(answer)),
      readVoterState: readCarried,
      readDocument: ({ text }) => configOf(text),
    };
  }

  /** Logs the reasons, and the events role_changed and master_changed that the real service's shell publishes. */
  private tell({ role, leader, reason }: QuorumMessage, reasons: readonly Reason[]): void {
    const { told, host } = this;
    this.tellReasons(reasons);
    this.told = { role, leader };
    if (told?.role !== role)
      host.world.tell(() => `node ${host.id} evaluator role-${role}: ${reason.message}`);
    if (told !== null && told.leader !== null && leader === null)
      host.world.tell(
        () => `node ${host.id} evaluator MASTER_UNKNOWN: No master is known. ${reason.message}`,
      );
  }
}
